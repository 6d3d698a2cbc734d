/** Names of an export's objects, relative to its location. Nothing in them comes from a record. */
import { hourMs } from '../../../lib/base/units.js';
import type { SeqRange } from '../../query/common/records.js';
import type { FileShard, FileSpec } from './types.js';

/**
 * The prefix of all objects that are not data. Spark, Hive and pyarrow skip a folder that begins with `_` and has no
 * `=`.
 */
export const ownPrefix = '_logboom/';

const extensions = { parquet: '.parquet', csv: '.csv', json: '.jsonl' } as const;
const suffixes = { none: '', snappy: '', gzip: '.gz', zstd: '.zst' } as const;

type History = Pick<FileShard, 'shard' | 'epoch'>;

/** Pads to a fixed length, so that names sort as numbers do. */
const seqText = (seq: number): string => String(seq).padStart(16, '0');
const historyText = ({ shard, epoch }: History): string =>
  `${String(shard).padStart(3, '0')}-${epoch.toString(16).padStart(14, '0')}`;

/**
 * Returns the name of the data object: `date=2026-03-01/hour=07/SHARD-EPOCH-FIRST-LAST.parquet`.
 *
 * @param appendTimeMs of the range's first record
 */
export function objectName(spec: FileSpec, shard: History, range: SeqRange, appendTimeMs: number): string {
  const [date, time = ''] = new Date(appendTimeMs).toISOString().split('T');
  const hour = spec.partitionBy === 'hour' ? `hour=${time.slice(0, 2)}/` : '';
  const extension = extensions[spec.format] + (spec.format === 'parquet' ? '' : suffixes[spec.compression]);
  return `date=${date}/${hour}${historyText(shard)}-${seqText(range.fromSeq)}-${seqText(range.toSeq - 1)}${extension}`;
}

export const isObjectOf = (shard: History, name: string): boolean => name.includes(`/${historyText(shard)}-`);

export const claimName = (shard: History, fromSeq: number): string =>
  `${ownPrefix}claims/${historyText(shard)}/${seqText(fromSeq)}`;

/** Returns the first append time that belongs under a later prefix than this one: a file ends before it. */
export function prefixEndMs(spec: Pick<FileSpec, 'partitionBy'>, appendTimeMs: number): number {
  const spanMs = spec.partitionBy === 'hour' ? hourMs : 24 * hourMs;
  return (Math.floor(appendTimeMs / spanMs) + 1) * spanMs;
}

/** The fields in the name of an index entry. */
export interface IndexedRange extends SeqRange {
  /** The append time of the range's last record. */
  readonly lastAppendMs: number;
  /** The CRC-32 of the entry. */
  readonly checksum: number;
}

export const indexRoot = `${ownPrefix}index/`;
export const indexPrefix = (shard: History): string => `${indexRoot}${historyText(shard)}/`;

/** Returns undefined for a name that is not below the prefix of a history. */
export function parseIndexPrefix(name: string): History | undefined {
  const [, shard, epoch] = /^(\d{3})-([0-9a-f]{14})\//.exec(name.slice(indexRoot.length)) ?? [];
  return epoch === undefined ? undefined : { shard: Number(shard), epoch: parseInt(epoch, 16) };
}

/** The name begins with the range's last seq: a list after `indexBefore(seq)` starts at the entry that holds `seq`. */
export function indexName(shard: History, { fromSeq, toSeq, lastAppendMs, checksum }: IndexedRange): string {
  return `${indexBefore(shard, toSeq - 1)}-${seqText(fromSeq)}-${lastAppendMs}-${checksum.toString(16).padStart(8, '0')}`;
}

export const indexBefore = (shard: History, seq: number): string => indexPrefix(shard) + seqText(seq);

/** Returns undefined for a name that is not of an index entry. */
export function parseIndexName(name: string): IndexedRange | undefined {
  const [, last, first, time, checksum] = /\/(\d{16})-(\d{16})-(\d{1,16})-([0-9a-f]{8})$/.exec(name) ?? [];
  if (checksum === undefined) return undefined;
  return {
    fromSeq: Number(first),
    toSeq: Number(last) + 1,
    lastAppendMs: Number(time),
    checksum: parseInt(checksum, 16),
  };
}
