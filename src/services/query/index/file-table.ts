/** Beside each derived file lies a table that says whose records it has. Both are named after the table's hash. */
import { createHash, randomUUID } from 'node:crypto';
import type { SeqRange } from '../common/records.js';
import type { SearchSegment } from '../common/segments.js';
import { derivedVersion, formatVersion } from '../segment/directory.js';

export interface StreamIdentity {
  readonly partition: number;
  readonly id: number;
  /** This text changes with everything that changes the stream's existing records. */
  readonly stamp: string;
}

/** Consecutive batches of one stream. */
export interface TableSlice extends StreamIdentity, SeqRange {
  /** These two identify the last batch. */
  readonly lsn: number;
  readonly appendTimeMs: number;
}

export type FileFacts = Pick<SearchSegment, 'toSeq' | 'blockCount' | 'weight' | 'hasText' | 'minNanos' | 'maxNanos'>;

export interface FileTable {
  readonly segment: SearchSegment;
  /** The file has the records of the slices one after another, sorted by topic, shard and seq. */
  readonly slices: readonly TableSlice[];
}

export const tablePathOf = (segmentPath: string): string => segmentPath.replace(/\.seg$/, '.json');

/** The random part keeps a rebuilt file from taking the name of one that is about to be deleted. */
export const encodeTable = (facts: FileFacts, slices: readonly TableSlice[]): string =>
  JSON.stringify({
    ...facts,
    minNanos: `${facts.minNanos}`,
    maxNanos: `${facts.maxNanos}`,
    nonce: randomUUID(),
    slices,
  });

export function segmentNameOf(table: string): string {
  const hash = createHash('sha256').update(`${formatVersion}.${derivedVersion} `).update(table);
  return `${hash.digest('hex').slice(0, 16)}.seg`;
}

export function wholeSegmentOf(
  path: string,
  { toSeq, blockCount, weight, hasText, minNanos, maxNanos }: FileFacts,
): SearchSegment {
  return {
    path,
    fromSeq: 0,
    toSeq,
    blockCount,
    weight,
    hasText,
    minNanos,
    maxNanos,
    shared: { shift: 0, records: toSeq },
  };
}

type StoredTable = Omit<FileFacts, 'minNanos' | 'maxNanos'> &
  Record<'minNanos' | 'maxNanos', string> &
  Pick<FileTable, 'slices'>;

/** Returns undefined if the table is damaged, or is that of another file or version. */
export function decodeTable(segmentPath: string, table: string): FileTable | undefined {
  if (!segmentPath.endsWith(`/${segmentNameOf(table)}`)) return undefined;
  const { slices, minNanos, maxNanos, ...facts } = JSON.parse(table) as StoredTable;
  return {
    slices,
    segment: wholeSegmentOf(segmentPath, { ...facts, minNanos: BigInt(minNanos), maxNanos: BigInt(maxNanos) }),
  };
}
