/** The table function behind every table: it takes the columns that DuckDB asks for from the pages that the node sends. */
import {
  BIGINT,
  BOOLEAN,
  DuckDBTableFunction,
  DuckDBVarCharType,
  INTEGER,
  TIMESTAMPTZ,
  VARCHAR,
} from '@duckdb/node-api';
import type { DuckDBDataChunk } from '@duckdb/node-api';
import duckdb from '@duckdb/node-bindings';
import type { WantedColumns } from '../../query/for-tasks.js';
import type { ScanFilter, TableScanRequest } from '../common/messages.js';
import { inputColumn, reducedColumn, scanFunctionName, weightColumn } from '../reduction/rewrite.js';
import { filterOf, unbounded } from '../syntax/bounds.js';
import { BatchRows } from './batch-rows.js';
import { ask } from './channel.js';
import {
  appendTimes,
  attributes,
  clearChunk,
  inputAt,
  lines,
  reducedFlags,
  seqs,
  times,
  weights,
  type PageRows,
} from './chunk.js';
import { ColumnRows, UnorderedRows } from './column-rows.js';
import { chunkRows, putNumbers } from './columns.js';

/** The cheapest column comes first, because DuckDB asks for the first column when it needs none. */
const columnTypes = {
  shard: INTEGER,
  seq: BIGINT,
  append_time: TIMESTAMPTZ,
  time: TIMESTAMPTZ,
  line: VARCHAR,
  attributes: DuckDBVarCharType.create('JSON'),
  [weightColumn]: INTEGER,
  [reducedColumn]: BOOLEAN,
};
type ColumnName = keyof typeof columnTypes;
const columnNames = Object.keys(columnTypes) as ColumnName[];
/** The columns of inputs follow the others, and go by their indexes. */
type UsedColumn = ColumnName | number;

const shards = new Int32Array(chunkRows);
const numberColumns = {
  seq: seqs,
  append_time: appendTimes,
  time: times,
  [weightColumn]: weights,
  [reducedColumn]: reducedFlags,
};

/** An upper bound on the rows and attributes that a statement needs from a table. */
interface Pushdown extends Pick<WantedColumns, 'attributeNames' | 'reduction'> {
  readonly filter: ScanFilter;
  readonly mayEndEarly: boolean;
}

export interface ScanSource {
  /** The node's number of the table. */
  readonly table: number;
  readonly pushdown?: Pushdown;
}

/**
 * The table function's argument is the number of a source.
 *
 * @param onFailure gets the error of which DuckDB keeps only the message
 */
export function scanFunction(
  sourceOf: (number: number) => ScanSource,
  onFailure: (error: unknown) => void,
): DuckDBTableFunction {
  return DuckDBTableFunction.create({
    name: scanFunctionName,
    parameterTypes: [INTEGER],
    supportsProjectionPushdown: true,
    bindFunction(info) {
      for (const name of columnNames) info.addResultColumn(name, columnTypes[name]);
      const source = Number(info.getParameter(0));
      sourceOf(source).pushdown?.reduction?.inputs.forEach((_, index) =>
        info.addResultColumn(inputColumn(index), VARCHAR),
      );
      info.setBindData({ source });
      // Without an estimate DuckDB takes a table for one row, and builds a join's hash table from it.
      info.setCardinality(10_000_000, false);
    },
    initFunction(info) {
      const { source } = info.bindData as { source: number };
      const used = info.getColumnIndexes().map((index) => columnNames[index] ?? index - columnNames.length);
      info.setInitData(new Scan(sourceOf(source), used));
    },
    mainFunction(info, chunk) {
      try {
        (info.initData as Scan).fill(chunk);
      } catch (error) {
        onFailure(error);
        info.setError('the scan has failed');
      }
    },
  });
}

class Scan {
  readonly #request: TableScanRequest;
  readonly #wanted: WantedColumns;
  readonly #used: readonly UsedColumn[];
  #id: number | undefined;
  #shard = 0;
  #rows: PageRows | undefined;
  #isOver = false;

  constructor({ table, pushdown }: ScanSource, used: readonly UsedColumn[]) {
    this.#wanted = {
      time: used.includes('time'),
      appendTime: used.includes('append_time'),
      line: used.includes('line'),
      attributes: used.includes('attributes'),
      attributeNames: pushdown?.attributeNames,
      reduction: pushdown?.reduction,
    };
    const { filter = filterOf(unbounded), mayEndEarly = false } = pushdown ?? {};
    this.#request = { table, filter, mayEndEarly, wanted: pushdown && this.#wanted };
    this.#used = used;
  }

  /** Fills the chunk from a single page, because a LIMIT may make the next page unnecessary. */
  fill(chunk: DuckDBDataChunk): void {
    clearChunk();
    let rows = this.#rows?.fill() ?? 0;
    while (rows === 0 && !this.#isOver) rows = this.#nextPage()?.fill() ?? 0;
    if (rows > 0)
      this.#used.forEach((name, index) => this.#put(name, duckdb.data_chunk_get_vector(chunk.chunk, index), rows));
    chunk.rowCount = rows;
  }

  #nextPage(): PageRows | undefined {
    this.#rows = undefined;
    this.#id ??= ask('open', this.#request);
    const page = ask('next', this.#id);
    this.#isOver = page === undefined;
    if (page === undefined) return undefined;
    this.#shard = page.shard;
    if (!('rows' in page)) this.#rows = new BatchRows(page, this.#request.filter.query, this.#wanted);
    else this.#rows = this.#wanted.reduction?.grouping ? new UnorderedRows(page) : new ColumnRows(page);
    return this.#rows;
  }

  #put(name: UsedColumn, vector: duckdb.Vector, rows: number): void {
    if (typeof name === 'number') inputAt(name).put(vector, rows);
    else if (name === 'line') lines.put(vector, rows);
    else if (name === 'attributes') attributes.put(vector, rows);
    else if (name === 'shard') putNumbers(vector, shards.fill(this.#shard), rows);
    else putNumbers(vector, numberColumns[name], rows);
  }
}
