/**
 * Finds the names under which a record of a group has an array or several fields, in the group's own parts and once for each
 * worker. Before derived version 3 the index does not have these names, and from then on its filter can give false positives.
 */
import { shapeFieldsStart } from '../../../../lib/records/parts.js';
import { visitAttributes } from '../../../../lib/records/reader.js';
import { labelName } from '../../common/records.js';
import { errorLabel, extractedSuffix } from '../../pipeline/stage.js';
import { afterTopic } from '../../records/fields.js';
import { Dictionary } from '../dictionary.js';
import { groupRowsMax, type RowGroup } from '../directory.js';
import { fieldListOf, listsAttribute, otherFields, type FieldKind, type FieldList } from '../field-list.js';
import type { Part } from '../part.js';
import type { SegmentFile } from '../segment-file.js';
import { firstCode, readValues } from '../values.js';

interface StoredNames {
  /** This is undefined if there are too many names to keep. */
  readonly odd: ReadonlySet<string> | undefined;
  readonly hasHidden: boolean;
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

  /** Whether a record may have a label or an attribute whose name an earlier one has. */
  get mayHideFields(): boolean {
    // Each list has the level and the other fields.
    const { attributes } = this.#list;
    const hasAttributes = attributes.size > 2 || attributes.get(otherFields) !== '';
    return this.#ofLabels.hasHidden || (hasAttributes && this.#ofAttributes.hasHidden);
  }

  /** Whether a line begins as JSON and is not valid to its end. The list of fields says nothing of its arrays. */
  get mayHaveBrokenJson(): boolean {
    const errors = this.#list.json.get(errorLabel);
    if (typeof errors !== 'object') return errors === undefined;
    if (!brokenByPart.has(errors)) brokenByPart.set(errors, this.#readColumn(errors).hasUnknown);
    return brokenByPart.get(errors) === true;
  }

  /** Whether a label, an attribute or a valid line of JSON may have an array or a hidden field under the name. */
  mayHave(name: string): boolean {
    const list = this.#list;
    const isIn = ({ odd }: StoredNames): boolean => odd?.has(name) ?? true;
    const isDisplaced = listsAttribute(list, name + extractedSuffix);
    return (
      (lists(list, 'json', name) && columnIn(list, 'compoundKeys', name) === undefined) ||
      (isDisplaced && name.includes('_')) ||
      isIn(this.#ofLabels) ||
      ((isDisplaced || listsAttribute(list, name)) && isIn(this.#ofAttributes))
    );
  }

  /** The list does not say how logfmt's keys were spelled, and several may give a name with `_`. */
  mayCollideInLogfmt(name: string): boolean {
    return name.includes('_') && lists(this.#list, 'logfmt', name);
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
    const { odd, hasHidden } = finder;
    namesByPart.set(part, (names = { odd: odd.size > namesMax ? undefined : odd, hasHidden }));
  }
  return names;
}

interface SeenName {
  readonly text: string;
  lastRecord: number;
}

class OddNameFinder {
  readonly odd = new Set<string>();
  hasHidden = false;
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
    if (isHidden || (bytes[valueStart] === 0x5b && bytes[valueEnd - 1] === 0x5d)) this.odd.add(name.text);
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
