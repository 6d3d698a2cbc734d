/** Has a reader for each kind of input. */
import { isAscii, isUtf8 } from 'node:buffer';
import { passed, type BlockRows } from '../../columns/block-rows.js';
import type { ColumnPipeline } from '../../columns/column-pipeline.js';
import { leaveUnknown } from '../../columns/conditions.js';
import { detectedLevelLabel, type IndexCondition } from '../../common/records.js';
import { errorLabel } from '../../pipeline/stage.js';
import { groupRowsMax } from '../../segment/directory.js';
import { firstCode, unknownCode, type ColumnValues } from '../../segment/values.js';
import { columnQueriesOf, pipelineOf, type ColumnQuery } from '../compiled.js';
import { fieldQueryOf, type RowInput } from '../row-columns.js';
import { sameLevelTest } from './flat-fields.js';
import { idAt, InputReader, mayHave, unknownId, type RunIds } from './input-reader.js';
import { MemberReader } from './member-reader.js';

export function readerOf(input: RowInput): InputReader {
  switch (input.kind) {
    case 'attribute':
      return new AttributeReader(input.name);
    case 'member':
      return new MemberReader(input);
    case 'field':
      return new FieldReader(input.name);
    case 'length':
      return new LengthReader(input.unit);
    case 'test':
      return new TestReader(input.query, input.needsAscii);
    case 'search':
      return new SearchReader();
  }
}

const columnsOf = (query: string): ColumnPipeline => (columnQueriesOf(query)[0] as ColumnQuery).columns;
const isAllAscii = (rows: BlockRows): boolean =>
  !mayHave(rows, 'beyondAscii') || (rows.readsLines && isAscii(rows.text));

function bytesAt(rows: BlockRows, row: number): Buffer {
  const { bytes, start, end } = rows.lineAt(row);
  return bytes.subarray(start, end);
}

class AttributeReader extends InputReader {
  readonly #name: string;

  constructor(name: string) {
    super();
    this.#name = name;
  }

  read(rows: BlockRows): RunIds[] {
    const name = this.#name;
    return rows.runs.map((run) => this.idsOfColumn(rows, run, run.labels.get(name) ?? rows.column('attributes', name)));
  }
}

class FieldReader extends InputReader {
  readonly #name: string;
  readonly #columns: ColumnPipeline;

  constructor(name: string) {
    super();
    this.#name = name;
    this.#columns = columnsOf(`sum by (${name}) (count_over_time(${fieldQueryOf(name)} [1s]))`);
  }

  read(rows: BlockRows): RunIds[] {
    const name = this.#name;
    const isKnown = name === detectedLevelLabel ? sameLevelTest(rows) : undefined;
    // A parser's columns say nothing of the lines that it has not read to their end.
    for (const kind of name === detectedLevelLabel ? [] : (['json', 'logfmt'] as const))
      for (const run of rows.runs) leaveUnknown(rows, run, rows.group.column(kind, errorLabel));
    return rows.runs.map((run) =>
      this.idsOfColumn(rows, run, isKnown?.(run) === false ? undefined : this.#columns.names(rows, run, name)),
    );
  }
}

class LengthReader extends InputReader {
  readonly #countsBytes: boolean;
  /** The code of a row follows from its length, unless that is unusually large. */
  readonly #lengths: ColumnValues = {
    codes: new Uint16Array(groupRowsMax),
    size: 4096,
    hasUnknown: true,
    text: (code) => String(code - firstCode),
    plainNumber: (code) => code - firstCode,
  };

  constructor(unit: 'characters' | 'bytes') {
    super();
    this.#countsBytes = unit === 'bytes';
  }

  read(rows: BlockRows): RunIds[] {
    const isStored = isAllAscii(rows);
    if (!isStored && !rows.readsLines) return rows.runs.map((run) => this.sameId(rows, run, unknownId));
    const { bounds } = rows.group;
    const lengthAt = (row: number): number =>
      isStored ? (bounds[row + 1] as number) - (bounds[row] as number) : this.#measure(bytesAt(rows, row));
    const otherwise = (row: number): number => this.idOfText(String(lengthAt(row)));
    const { codes, size } = this.#lengths;
    return rows.runs.map((run) => {
      for (let row = run.from; row < run.to; row += 1) {
        const code = firstCode + lengthAt(row);
        codes[row] = code < size ? code : unknownCode;
      }
      return this.idsOfColumn(rows, run, this.#lengths, { otherwise });
    });
  }

  #measure(stored: Buffer): number {
    if (isAscii(stored)) return stored.length;
    const line = isUtf8(stored) ? stored : Buffer.from(stored.toString());
    if (this.#countsBytes) return line.length;
    let characters = 0;
    for (let at = 0; at < line.length; at += 1) if ((line[at] as number) >> 6 !== 0b10) characters += 1;
    return characters;
  }
}

const statesBefore = new Uint16Array(groupRowsMax);

class TestReader extends InputReader {
  readonly #columns: ColumnPipeline;
  readonly #condition: IndexCondition;
  readonly #needsAscii: boolean;
  readonly #statesAfter = new Uint16Array(groupRowsMax);

  constructor(query: string, needsAscii: boolean) {
    super();
    this.#columns = columnsOf(query);
    this.#condition = pipelineOf(query).requirements.condition;
    this.#needsAscii = needsAscii;
  }

  read(rows: BlockRows): RunIds[] {
    const { runs, states } = rows;
    const yes = this.idOfText('true');
    const no = this.idOfText('false');
    const isExact = !this.#needsAscii || isAllAscii(rows);
    if (isExact && !rows.isTextRead && rows.mayMeet?.(this.#condition) === false) return runs.map(() => no);
    statesBefore.set(states);
    this.#columns.filterLines(rows, []);
    this.#statesAfter.set(states);
    states.set(statesBefore);
    rows.runs = runs;
    const outcomes = { codes: this.#statesAfter, ids: new Int32Array(passed + 1).fill(no).fill(yes, passed) };
    const idOfRow = (row: number): number => (isAscii(bytesAt(rows, row)) ? idAt(outcomes, row) : unknownId);
    return runs.map((run) => (isExact ? outcomes : this.idsByRow(rows, run, idOfRow)));
  }
}

/** The scan's own query has rejected the rows that do not match. */
class SearchReader extends InputReader {
  read(rows: BlockRows): RunIds[] {
    const yes = this.idOfText('true');
    const mayBeRepaired = rows.isTextRead && !isAllAscii(rows);
    return rows.runs.map((run) =>
      mayBeRepaired ? this.idsByRow(rows, run, (row) => (isUtf8(bytesAt(rows, row)) ? yes : unknownId)) : yes,
    );
  }
}
