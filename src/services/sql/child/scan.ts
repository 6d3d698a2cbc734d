/** The table function behind every table: it decodes the columns that DuckDB asks for from the batches that the node sends. */
import { BIGINT, DuckDBTableFunction, DuckDBVarCharType, INTEGER, TIMESTAMPTZ, VARCHAR } from '@duckdb/node-api';
import type { DuckDBDataChunk } from '@duckdb/node-api';
import duckdb from '@duckdb/node-bindings';
import type { Batch } from '../../query/common/records.js';
import { Candidates } from '../../query/scan/candidates.js';
import { pipelineOf } from '../../query/scan/compiled.js';
import { decodeBatches } from '../common/batches.js';
import type { Filter } from '../common/messages.js';
import { ask } from './channel.js';
import { AttributesColumn, chunkRows, putNumbers, TextColumn } from './columns.js';

export const scanFunctionName = 'scan_table';

/** DuckDB asks for the first column when it needs none, so that is the cheapest. */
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

/** A chunk of long lines ends early. */
const chunkTextBytes = 2 ** 20;

/** DuckDB calls back on the main thread, one call at a time, so all scans share these. */
const shards = new Int32Array(chunkRows);
const seqs = new BigInt64Array(chunkRows);
const seqWords = new Uint32Array(seqs.buffer);
const appendTimes = new BigInt64Array(chunkRows);
const times = new BigInt64Array(chunkRows);
const lines = new TextColumn();
const attributes = new AttributesColumn();
/** The candidates whose batch is in the thread's room for decompression. */
let roomOwner: Candidates | undefined;

/**
 * Its argument is the number of a table.
 *
 * @param onFailure gets the error of which DuckDB keeps only the message
 */
export function scanFunction(
  filterOf: (table: number) => Filter,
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
      info.setInitData(new Scan(table, filterOf(table), used));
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
  readonly #table: number;
  readonly #filter: Filter;
  readonly #used: readonly ColumnName[];
  /** What is left of the page. `#candidates` reads it. */
  readonly #range = { fromSeq: 0, toSeq: 0 };
  readonly #candidates: Candidates;
  /** The headers of batches have all that is asked for. */
  readonly #skipsRecords: boolean;
  #id: number | undefined;
  #shard = 0;
  /** Of the page, the next one last. */
  #batches: Batch[] = [];
  #isOver = false;

  constructor(table: number, filter: Filter, used: readonly ColumnName[]) {
    this.#table = table;
    this.#filter = filter;
    this.#used = used;
    this.#candidates = new Candidates('', pipelineOf(filter.query).requirements, this.#range);
    this.#skipsRecords = used.every((name) => name === 'shard' || name === 'seq' || name === 'append_time');
  }

  fill(chunk: DuckDBDataChunk): void {
    let rows = 0;
    while (rows < chunkRows && lines.size + attributes.text.size < chunkTextBytes) {
      const batch = this.#batches.at(-1);
      if (batch === undefined) {
        // What there is goes first: a LIMIT may need no further page.
        if (rows > 0 || !this.#nextPage()) break;
        continue;
      }
      const from = rows;
      rows = this.#skipsRecords ? this.#count(batch, rows) : this.#decode(batch, rows);
      appendTimes.fill(BigInt(batch.appendTimeMs) * 1000n, from, rows);
    }
    if (rows > 0)
      this.#used.forEach((name, index) => this.#put(name, duckdb.data_chunk_get_vector(chunk.chunk, index), rows));
    chunk.rowCount = rows;
  }

  #nextPage(): boolean {
    if (this.#isOver) return false;
    this.#id ??= ask('open', { table: this.#table, filter: this.#filter });
    const page = ask('next', this.#id);
    this.#isOver = page === undefined;
    if (page === undefined) return false;
    this.#shard = page.shard;
    this.#batches = decodeBatches(page.batches).reverse();
    this.#range.fromSeq = page.fromSeq;
    this.#range.toSeq = page.toSeq;
    return true;
  }

  /** This and the next add rows from `first` on, and answer how many the chunk has then. */
  #count({ firstSeq, recordCount }: Batch, first: number): number {
    const end = Math.min(this.#range.toSeq, firstSeq + recordCount);
    let seq = Math.max(this.#range.fromSeq, firstSeq);
    let row = first;
    while (seq < end && row < chunkRows) setSeq(row++, seq++);
    this.#range.fromSeq = seq;
    if (seq >= end) this.#batches.pop();
    return row;
  }

  #decode(batch: Batch, first: number): number {
    const candidates = this.#candidates;
    const { reader } = candidates;
    if (roomOwner !== candidates) candidates.open(batch);
    roomOwner = candidates;
    const hasTime = this.#used.includes('time');
    const hasLine = this.#used.includes('line');
    const hasAttributes = this.#used.includes('attributes');
    let row = first;
    for (; row < chunkRows && lines.size + attributes.text.size < chunkTextBytes; row++) {
      if (!candidates.next()) {
        this.#batches.pop();
        roomOwner = undefined;
        return row;
      }
      setSeq(row, reader.seq);
      if (hasTime) times[row] = microsOf(reader.timeNanos());
      if (hasLine) lines.set(row, reader.bytes, reader.start, reader.end);
      if (hasAttributes) attributes.set(row, reader.labels, reader.attributes());
    }
    // Where to go on if another scan takes the room meanwhile.
    this.#range.fromSeq = reader.seq + 1;
    return row;
  }

  #put(name: ColumnName, vector: duckdb.Vector, rows: number): void {
    if (name === 'line') lines.put(vector, rows);
    else if (name === 'attributes') attributes.put(vector, rows);
    else if (name === 'shard') putNumbers(vector, shards.fill(this.#shard), rows);
    else putNumbers(vector, { seq: seqs, append_time: appendTimes, time: times }[name], rows);
  }
}

function setSeq(row: number, seq: number): void {
  seqWords[2 * row] = seq;
  seqWords[2 * row + 1] = seq / 2 ** 32;
}

/** Rounded down, also before 1970. */
const microsOf = (nanos: bigint): bigint => (nanos < 0n ? nanos - 999n : nanos) / 1000n;
