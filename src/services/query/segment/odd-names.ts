/**
 * Finds the names under which a record of a group has an array or several fields, in the group's own parts and once for each
 * worker. Before derived version 3 the index does not have these names, and from then on its filter can give false positives.
 */
import { messageFieldKey } from '../../../lib/base/marks.js';
import { escapeByte } from '../../../lib/parsers/common/colors.js';
import { indexOfByte } from '../../../lib/parsers/common/fields.js';
import { shapeFieldsStart } from '../../../lib/records/parts.js';
import { visitAttributes } from '../../../lib/records/reader.js';
import { labelName } from '../common/records.js';
import { isInBase64 } from '../common/searched-text.js';
import { errorLabel, extractedSuffix } from '../pipeline/stage.js';
import { afterTopic } from '../records/fields.js';
import { Dictionary } from './dictionary.js';
import { groupRowsMax, type RowGroup } from './directory.js';
import { fieldListOf, listsAttribute, oddPrefix, otherFields, type FieldKind, type FieldList } from './field-list.js';
import type { Part } from './part.js';
import type { SegmentFile } from './segment-file.js';
import { firstCode, readValues } from './values.js';

interface StoredNames {
  /** No column has a value of these names: they are hidden, or the line. A set is undefined if it has too many to keep. */
  readonly hidden: ReadonlySet<string> | undefined;
  readonly arrays: ReadonlySet<string> | undefined;
  readonly hasHidden: boolean;
  /** A value has a colour code, or is in Base64. */
  readonly hasDisguised: boolean;
}

const namesMax = 32;
const codes = new Uint16Array(groupRowsMax);

/** The keys belong to the cached directory of a file, so the results go with it. */
const namesByPart = new WeakMap<Part, StoredNames>();
const brokenByPart = new WeakMap<Part, boolean>();

/** All methods throw SegmentUnreadable and RangesNeeded. */
export class GroupOddNames {
  readonly #file: SegmentFile;
  readonly #group: RowGroup;

  constructor(file: SegmentFile, group: RowGroup) {
    this.#file = file;
    this.#group = group;
  }

  /** Before derived version 3, the index lacks the text of hidden fields, and what only `plain` sees in a field. */
  mayHideText(isPlain: boolean): boolean {
    const hides = ({ hasHidden, hasDisguised }: StoredNames): boolean => hasHidden || (isPlain && hasDisguised);
    // Each list has the level and the other fields.
    const { attributes } = this.#list;
    const hasAttributes = attributes.size > 2 || attributes.get(otherFields) !== '';
    return hides(this.#ofLabels) || (hasAttributes && hides(this.#ofAttributes));
  }

  /**
   * Returns whether the filter of values may lack a value of the field.
   *
   * @param names the field's LogQL name, and then those of its parents, as in the methods below
   */
  mayHaveUnkeyed(names: readonly string[]): boolean {
    const [name = ''] = names;
    const list = this.#list;
    // An older filter has no value without its punctuation, and a displaced attribute only under its new name.
    if (!this.#listsOddKeys && (lists(list, 'logfmt', name) || listsAttribute(list, name + extractedSuffix)))
      return true;
    return this.mayBeOddInLines(names) || this.#mayBeOddInFields(names, names) || this.#mayHaveBrokenJson;
  }

  /** Returns whether a label or an attribute may have a value that its column does not give. The column has the text of an array. */
  mayBeOddInFields(names: readonly string[]): boolean {
    return this.#mayBeOddInFields(names, names.slice(1));
  }

  /** Returns whether a valid line may have an array or a hidden field under one of the names. */
  mayBeOddInLines(names: readonly string[]): boolean {
    const list = this.#list;
    if (this.#listsOddKeys) return [otherFields, ...names].some((name) => list.compoundKeys.has(oddPrefix + name));
    return names.some((name) => lists(list, 'json', name) && columnIn(list, 'compoundKeys', name) === undefined);
  }

  #mayBeOddInFields(names: readonly string[], namesOfArrays: readonly string[]): boolean {
    const list = this.#list;
    const isOddIn = ({ hidden, arrays }: StoredNames): boolean =>
      names.some((name) => hidden?.has(name) ?? true) || namesOfArrays.some((name) => arrays?.has(name) ?? true);
    // A label may have the name with the suffix too, and the attribute then gets two.
    const twice = `${names[0]}${extractedSuffix}${extractedSuffix}`;
    if (isOddIn(this.#ofLabels) || [...list.attributes.keys()].some((name) => name.startsWith(twice))) return true;
    const attributeNames = [...names, ...names.map((name) => name + extractedSuffix), messageFieldKey];
    return attributeNames.some((name) => listsAttribute(list, name)) && isOddIn(this.#ofAttributes);
  }

  get #listsOddKeys(): boolean {
    return this.#file.directory.derivedVersion >= 3;
  }

  /** A line may begin as JSON and not be valid to its end. The list of fields says nothing of its arrays. */
  get #mayHaveBrokenJson(): boolean {
    const errors = this.#list.json.get(errorLabel);
    if (typeof errors !== 'object') return errors === undefined;
    if (!brokenByPart.has(errors)) brokenByPart.set(errors, this.#readColumn(errors).hasUnknown);
    return brokenByPart.get(errors) === true;
  }

  get #list(): FieldList {
    const { runs, fields } = this.#group.parts;
    if (!namesByPart.has(runs)) this.#file.require([runs, fields]);
    return fieldListOf(this.#file, this.#group);
  }

  get #ofLabels(): StoredNames {
    const part = this.#group.parts.runs;
    return namesIn(part, (finder) => {
      for (const input = this.#file.read(part); input.left > 0;) {
        const start = input.skip(input.number());
        finder.add(input.bytes, this.#file.hasManyTopics ? afterTopic(input.bytes, start) : start, input.position);
        // The labels of a run are followed by its rows, its bytes and two times.
        input.number();
        input.number();
        input.signed();
        input.number();
      }
    });
  }

  get #ofAttributes(): StoredNames {
    const part = this.#group.parts.shapes;
    return namesIn(part, (finder) => {
      const { bytes, bounds, size } = this.#readColumn(part);
      for (let code = firstCode; code < size; code += 1) {
        const end = bounds[code + 1] as number;
        finder.add(bytes, shapeFieldsStart(bytes, bounds[code] as number), end);
      }
    });
  }

  #readColumn(part: Part): ReturnType<typeof readValues> {
    const rowCount = this.#group.blocks.reduce((sum, block) => sum + block.rowCount, 0);
    return readValues(this.#file.read(part), codes.subarray(0, rowCount));
  }
}

const columnIn = (list: FieldList, kind: FieldKind, name: string): unknown =>
  list[kind].get(list[kind].has(name) ? name : otherFields);

const lists = (list: FieldList, kind: FieldKind, name: string): boolean =>
  list[kind].has(name) || list[kind].get(otherFields) !== '';

function namesIn(part: Part, fill: (finder: OddNameFinder) => void): StoredNames {
  let names = namesByPart.get(part);
  if (names === undefined) {
    const finder = new OddNameFinder();
    fill(finder);
    const { hasHidden, hasDisguised } = finder;
    const [hidden, arrays] = [finder.hidden, finder.arrays].map((set) => (set.size > namesMax ? undefined : set));
    namesByPart.set(part, (names = { hidden, arrays, hasHidden, hasDisguised }));
  }
  return names;
}

interface SeenName {
  readonly text: string;
  lastRecord: number;
}

class OddNameFinder {
  readonly hidden = new Set<string>();
  readonly arrays = new Set<string>();
  hasHidden = false;
  hasDisguised = false;
  readonly #keys = new Dictionary();
  readonly #nameOfKey: SeenName[] = [];
  readonly #names = new Map<string, SeenName>();
  #record = 0;

  /** Adds the labels of a source, or the attributes of a record. */
  add(bytes: Buffer, start: number, end: number): void {
    this.#record += 1;
    visitAttributes(bytes, start, end, this);
  }

  attribute(bytes: Buffer, keyStart: number, keyEnd: number, valueStart: number, valueEnd: number): void {
    if (valueStart === valueEnd) return;
    const key = this.#keys.add(bytes, keyStart, keyEnd);
    const name = (this.#nameOfKey[key] ??= this.#nameOf(bytes.toString('utf8', keyStart, keyEnd)));
    const isHidden = name.lastRecord === this.#record;
    name.lastRecord = this.#record;
    this.hasHidden ||= isHidden;
    this.hasDisguised ||= isInBase64(name.text) || indexOfByte(bytes, escapeByte, valueStart, valueEnd) >= 0;
    if (isHidden) this.hidden.add(name.text);
    if (name.text === messageFieldKey) this.hidden.add(labelName(bytes.toString('utf8', valueStart, valueEnd)));
    if (bytes[valueStart] === 0x5b && bytes[valueEnd - 1] === 0x5d) this.arrays.add(name.text);
  }

  /** A label may displace `a` to `a_extracted`, so the two count as one name. */
  #nameOf(key: string): SeenName {
    let text = labelName(key);
    while (text.endsWith(extractedSuffix)) text = text.slice(0, -extractedSuffix.length);
    const name = this.#names.get(text) ?? { text, lastRecord: 0 };
    this.#names.set(text, name);
    return name;
  }
}
