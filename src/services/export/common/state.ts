/** The replicated state of an export. It is stored in `@groups`, and travels between nodes, as JSON. */
import { isDeepStrictEqual } from 'node:util';
import * as z from 'zod';
import { seqIn, type ShardFacts } from '../../groups/shards/positions.js';
import { positionSchema } from '../../groups/shards/shard-probe.js';

export const specSchema = z.object({
  format: z.enum(['parquet', 'csv', 'json']),
  compression: z.enum(['none', 'gzip', 'zstd', 'snappy']),
  filter: z.string(),
  fields: z.array(z.string()).readonly(),
  allowsFormulas: z.boolean(),
  partitionBy: z.enum(['hour', 'day']),
});

export const definitionSchema = z.object({
  /** The id distinguishes this export from an earlier one of the same name. */
  id: z.int(),
  /** The id in the location's marker: the export's own, or that of the export whose objects it has adopted. */
  markerId: z.int(),
  name: z.string(),
  topic: z.string(),
  /** The location as the user wrote it. Each node resolves it against its own `export.allowedLocations`. */
  location: z.string(),
  spec: specSchema,
  fileBytes: z.int(),
  fileAgeMs: z.int(),
  holdBytes: z.int(),
  isPaused: z.boolean(),
  createdUnixMs: z.int(),
  /** The owner is missing if the export was created without tokens, or below feature level 4. */
  owner: z.string().optional(),
  /** The initial `tableEpoch` of each shard's progress, or 0 if the export has adopted objects. */
  tableEpoch: z.int(),
});

/** Without `toSeq` the stream was deleted, and nobody knows where it ended. */
export const gapSchema = z.object({ epoch: z.int(), fromSeq: z.int(), toSeq: z.int().optional(), timeMs: z.int() });

/** Records that are in objects of this epoch, and that a restore has taken out of the stream. */
const undoneSchema = gapSchema.required();

/** The next object of a shard. It begins at the shard's position. */
const intentSchema = z.object({
  toSeq: z.int(),
  name: z.string(),
  /** The size is 0 if the filter has left no row, so that there is no data object. It is missing if unknown. */
  bytes: z.int().optional(),
});

/**
 * Identifies the record before `toSeq` by its append time, and by its LSN because that time stands still while the clock is behind it.
 * A checksum would outlive an erasure, and confirm a guess at the record.
 */
export const fingerprintSchema = z.object({ toSeq: z.int(), appendMs: z.int(), lsn: z.int().optional() });

export const progressSchema = z.object({
  /** The revision rises with every step, so that only one of two racing writers succeeds. */
  revision: z.int(),
  /**
   * The epoch of `@groups` in which the position is known to be the end of the stored objects. A restore changes the
   * epoch.
   */
  tableEpoch: z.int(),
  intent: intentSchema.optional(),
  /** The last record that the export has taken from the stream. It is stored from feature level 6 on. */
  lastRecord: fingerprintSchema.optional(),
  objects: z.int(),
  objectBytes: z.int(),
  lastObject: z.string(),
  lostRecords: z.int(),
  /** The most recent gaps, oldest first. */
  gaps: z.array(gapSchema).readonly(),
  /** The most recent undone ranges, oldest first. They are stored from feature level 3 on. */
  undone: z.array(undoneSchema).readonly().optional(),
});

export const shardStateSchema = z.object({
  /** The first record that is not exported. A shard that was added to the topic later has no position, and begins at 0. */
  position: positionSchema.optional(),
  progress: progressSchema,
});

export type Definition = z.infer<typeof definitionSchema>;
export type StoredGap = z.infer<typeof gapSchema>;
export type Undone = z.infer<typeof undoneSchema>;
export type Fingerprint = z.infer<typeof fingerprintSchema>;
export type ObjectIntent = z.infer<typeof intentSchema>;
export type ExportProgress = z.infer<typeof progressSchema>;
export type ExportShardState = z.infer<typeof shardStateSchema>;

const gapsKept = 8;

export const firstProgress = ({ tableEpoch }: Definition): ExportProgress => ({
  revision: 0,
  tableEpoch,
  objects: 0,
  objectBytes: 0,
  lastObject: '',
  lostRecords: 0,
  gaps: [],
});

/** A gap that continues the last one is joined with it. */
export function withGap(progress: ExportProgress, gap: StoredGap): ExportProgress {
  const last = progress.gaps.at(-1);
  const isJoined = last?.epoch === gap.epoch && last.toSeq === gap.fromSeq && gap.toSeq !== undefined;
  const gaps = isJoined ? [...progress.gaps.slice(0, -1), { ...gap, fromSeq: last.fromSeq }] : [...progress.gaps, gap];
  const lostRecords = progress.lostRecords + (gap.toSeq ?? gap.fromSeq) - gap.fromSeq;
  return { ...progress, gaps: gaps.slice(-gapsKept), lostRecords };
}

/**
 * Withdraws the report of a deletion once the stream is back, and returns where the export was then. A gap that ends there may be a
 * file that the deletion has cut off, so it is tried again if the stream has its records.
 */
export function withoutDeletion(
  state: ExportShardState,
  stream: Pick<ShardFacts, 'epoch' | 'forks' | 'firstSeq'>,
): { readonly progress: ExportProgress; readonly seq: number | undefined } {
  const { position, progress } = state;
  const seqOf = ({ epoch, fromSeq }: StoredGap): number | undefined => seqIn(stream, { epoch, seq: fromSeq });
  const end = progress.gaps.findLast((gap) => gap.toSeq === undefined && seqOf(gap) !== undefined);
  const hasGoneOn = !hasEnded(state) && seqIn(stream, position) !== undefined;
  if (end === undefined || hasGoneOn) return { progress, seq: undefined };
  const isCutOff = ({ epoch, fromSeq, toSeq }: StoredGap): boolean =>
    epoch === end.epoch && toSeq === end.fromSeq && fromSeq >= stream.firstSeq && fromSeq < (seqOf(end) ?? 0);
  const first = progress.gaps.find(isCutOff) ?? end;
  const gaps = progress.gaps.filter((gap) => gap !== first && gap !== end);
  const lostRecords = progress.lostRecords - (end.fromSeq - first.fromSeq);
  return { progress: { ...progress, gaps, lostRecords }, seq: seqOf(first) };
}

/** A new range replaces the known range of its epoch, unless the two are equal. */
export function withUndone(progress: ExportProgress, found: readonly Undone[]): ExportProgress {
  const known = progress.undone ?? [];
  const added = found.filter(
    (range) => !known.some((each) => isDeepStrictEqual({ ...each, timeMs: range.timeMs }, range)),
  );
  if (added.length === 0) return progress;
  const kept = known.filter(({ epoch }) => !added.some((range) => range.epoch === epoch));
  return { ...progress, undone: [...kept, ...added].slice(-gapsKept) };
}

/** Whether the deletion of the stream that the position belongs to is reported already. */
export function hasEnded({ position, progress }: ExportShardState): boolean {
  const last = progress.gaps.at(-1);
  return position === undefined || (last?.epoch === position.epoch && last.toSeq === undefined);
}

/** Whether the store may have objects beyond the position, which must be looked for before anything is written. */
export function needsRecovery(
  { position, progress }: ExportShardState,
  streamEpoch: number,
  tableEpoch: number,
): boolean {
  return progress.tableEpoch !== tableEpoch || (position?.epoch ?? streamEpoch) !== streamEpoch;
}
