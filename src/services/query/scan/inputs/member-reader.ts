/** Gives what DuckDB's `->>` gives for a member of a JSON line: from its column where that is the same, or else from the line. */
import { JsonScanner } from '../../../../lib/parsers/common/json-scanner.js';
import type { BlockRows } from '../../columns/block-rows.js';
import { labelName } from '../../common/records.js';
import { nestingMax } from '../../pipeline/json.js';
import type { LineBytes } from '../../pipeline/needle.js';
import { textStart } from '../../pipeline/parser.js';
import { errorLabel, isErrorLabel } from '../../pipeline/stage.js';
import { spellingOf } from '../../segment/field-list.js';
import type { GroupReader } from '../../segment/group-reader.js';
import { noCode, unknownCode, type Column } from '../../segment/values.js';
import { nullId, type RowInput } from '../row-columns.js';
import { InputReader, mayHave, unknownId, type RunIds } from './input-reader.js';

type Member = RowInput & { readonly kind: 'member' };

const scanner = new JsonScanner(nestingMax);

export class MemberReader extends InputReader {
  readonly #member: Member;
  readonly #keys: readonly Buffer[];
  readonly #name: string;

  constructor(member: Member) {
    super();
    this.#member = member;
    this.#keys = member.keys.map((key) => Buffer.from(key));
    this.#name = labelName(member.keys.join('.'));
  }

  read(rows: BlockRows): RunIds[] {
    // A line that is no object either lacks the member or is no JSON, which makes no difference under `try`.
    const noObjectId = this.#member.isTried ? nullId : unknownId;
    const errors = rows.group.column('json', errorLabel);
    if (typeof errors !== 'object' && errors !== '')
      return rows.runs.map((run) => this.sameId(rows, run, errors === undefined ? unknownId : noObjectId));

    const isAmbiguous = mayHave(rows, 'ambiguousJson');
    const column = isAmbiguous ? undefined : this.#columnOf(rows.group);
    // A column has no value for an empty string.
    const mayBeEmpty = mayHave(rows, 'emptyJsonString') && rows.fieldNames('json')?.includes(this.#name) !== false;
    const isAbsenceNull = column !== undefined && !mayBeEmpty;
    let hasEscapes: boolean | undefined;
    const otherwise = (row: number): number => {
      const error = errors === '' ? noCode : errors.codes[row];
      if (error !== noCode) return error === unknownCode ? unknownId : noObjectId;
      if (isAbsenceNull && (typeof column === 'object' ? column.codes[row] === noCode : column === '')) return nullId;
      if (!rows.readsLines) return unknownId;
      const line = rows.lineAt(row);
      if (isAmbiguous && mayBeRefused(line, (hasEscapes ??= rows.text.includes('\\u')))) return unknownId;
      return this.#idInLine(line);
    };
    const areErrorsNull = errors === '' || (noObjectId === nullId && !errors.hasUnknown);
    const options = { absentId: isAbsenceNull && areErrorsNull ? nullId : unknownId, otherwise };
    return rows.runs.map((run) => this.idsOfColumn(rows, run, column, options));
  }

  /** A column does not tell the number 1.50, which DuckDB writes as 1.5, from the string. */
  protected override idOfEntry(entry: LineBytes): number {
    return isRespelled(entry, this.#member.isDouble) ? unknownId : this.idOfBytes(entry);
  }

  #columnOf(group: GroupReader): Column {
    const { keys } = this.#member;
    const name = this.#name;
    if (isErrorLabel(name) || (keys.length > 1 && keys.some((key) => key.includes('.')))) return undefined;
    const spelling = keys[0] === name ? '' : spellingOf(keys.join('.'), keys.length - 1);
    if (group.column('compoundKeys', name) === spelling) return group.column('json', name);
    const isAbsent = group.fieldNames('json')?.every((other) => other !== name && !other.startsWith(`${name}_`));
    return isAbsent === true ? '' : undefined;
  }

  /** The line must be a valid object. Of a repeated key, DuckDB takes the first. */
  #idInLine({ bytes, start, end }: LineBytes): number {
    scanner.reset(bytes, start, end);
    for (const key of this.#keys) if (scanner.peek() !== 'object' || !enterMember(key)) return nullId;
    const kind = scanner.peek();
    if (kind === 'object' || kind === 'array') return unknownId;
    if (kind === 'null') return nullId;
    scanner.readValue();
    return kind === 'number' ? this.idOfEntry(scanner) : this.idOfBytes(scanner);
  }
}

/** Moves the scanner from the start of an object to the value of the key. Returns false if there is none. */
function enterMember(key: Buffer): boolean {
  for (scanner.enterObject(); scanner.nextKey(); scanner.readValue()) {
    const { bytes, start, end } = scanner;
    if (end - start !== key.length) continue;
    let at = 0;
    while (at < key.length && bytes[start + at] === key[at]) at += 1;
    if (at === key.length) return true;
  }
  return false;
}

/** LogQL accepts a byte order mark and half of a surrogate pair, and DuckDB does not. */
const mayBeRefused = (line: LineBytes, hasEscapes: boolean): boolean =>
  textStart(line) > line.start ||
  (hasEscapes && /\\ud[89a-f]/i.test(line.bytes.toString('latin1', line.start, line.end)));

/** Whether the bytes are a number that DuckDB may write in another way, so that the statement could tell. */
function isRespelled({ bytes, start, end }: LineBytes, isDouble: boolean): boolean {
  let at = start;
  while (at < end && (bytes[at] as number) >= 0x30 && (bytes[at] as number) <= 0x39) at += 1;
  if (at === end || (at === start && bytes[at] !== 0x2d)) return false;
  const text = bytes.toString('latin1', start, end);
  const [number, fraction, exponent] = /^-?\d+(\.\d+)?(e[+-]?\d+)?$/i.exec(text) ?? [];
  if (number === undefined) return false;
  if (fraction === undefined && exponent === undefined) return text === '-0';
  if (isDouble) return false;
  return exponent !== undefined || !(String(Number(text)) === text || (fraction === '.0' && text.length <= 16));
}
