/** The table function behind every table: it takes the columns that DuckDB asks for from the pages that the node sends. */
import { BIGINT, DuckDBTableFunction, DuckDBVarCharType, INTEGER, TIMESTAMPTZ, VARCHAR } from '@duckdb/node-api';
import type { DuckDBDataChunk } from '@duckdb/node-api';
import duckdb from '@duckdb/node-bindings';
import type { WantedColumns } from '../../query/scan/row-columns.js';
import type { ScanFilter, TableScanRequest } from '../common/messages.js';
import { filterOf, unbounded } from '../syntax/bounds.js';
import { BatchRows } from './batch-rows.js';
import { ask } from './channel.js';
import { appendTimes, attributes, lines, seqs, times, type PageRows } from './chunk.js';
import { ColumnRows } from './column-rows.js';
import { chunkRows, putNumbers } from './columns.js';

export const scanFunctionName = 'scan_table';

/** The cheapest column comes first, because DuckDB asks for the first column when it needs none. */
const columnTypes = {
  shard: INTEGER,
  seq: BIGINT,
  append_time: TIMESTAMPTZ,
  time: TIMESTAMPTZ,
  line: VARCHAR,
  attributes: DuckDBVarCharType.create('JSON'),
};
type ColumnName = keyof typeof columnTypes;
const columnNames = Object.keys(columnTypes) as ColumnName[];

const shards = new Int32Array(chunkRows);

/** An upper bound on the rows and attributes that a statement needs from a table. */
export interface Pushdown extends Pick<WantedColumns, 'attributeNames'> {
  readonly filter: ScanFilter;
  readonly mayEndEarly: boolean;
}

/**
 * The table function's argument is the number of a table.
 *
 * @param onFailure gets the error of which DuckDB keeps only the message
 */
export function scanFunction(
  pushdownOf: (table: number) => Pushdown | undefined,
  onFailure: (error: unknown) => void,
): DuckDBTableFunction {
  return DuckDBTableFunction.create({
    name: scanFunctionName,
    parameterTypes: [INTEGER],
    supportsProjectionPushdown: true,
    bindFunction(info) {
      for (const name of columnNames) info.addResultColumn(name, columnTypes[name]);
      info.setBindData({ table: info.getParameter(0) });
      // Without an estimate DuckDB takes a table for one row, and builds a join's hash table from it.
      info.setCardinality(10_000_000, false);
    },
    initFunction(info) {
      const { table } = info.bindData as { table: number };
      const used = info.getColumnIndexes().map((index) => columnNames[index] ?? 'shard');
      info.setInitData(new Scan(table, pushdownOf(table), used));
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
  readonly #used: readonly ColumnName[];
  #id: number | undefined;
  #shard = 0;
  #rows: PageRows | undefined;
  #isOver = false;

  constructor(table: number, pushdown: Pushdown | undefined, used: readonly ColumnName[]) {
    this.#wanted = {
      time: used.includes('time'),
      appendTime: used.includes('append_time'),
      line: used.includes('line'),
      attributes: used.includes('attributes'),
      attributeNames: pushdown?.attributeNames,
    };
    const { filter = filterOf(unbounded), mayEndEarly = false } = pushdown ?? {};
    this.#request = { table, filter, mayEndEarly, wanted: pushdown && this.#wanted };
    this.#used = used;
  }

  /** Fills the chunk from a single page, because a LIMIT may make the next page unnecessary. */
  fill(chunk: DuckDBDataChunk): void {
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
    this.#rows = 'rows' in page ? new ColumnRows(page) : new BatchRows(page, this.#request.filter.query, this.#wanted);
    return this.#rows;
  }

  #put(name: ColumnName, vector: duckdb.Vector, rows: number): void {
    if (name === 'line') lines.put(vector, rows);
    else if (name === 'attributes') attributes.put(vector, rows);
    else if (name === 'shard') putNumbers(vector, shards.fill(this.#shard), rows);
    else putNumbers(vector, { seq: seqs, append_time: appendTimes, time: times }[name], rows);
  }
}
