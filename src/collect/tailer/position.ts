/**
 * A run's position in its files, stored as the entries of a producer's checkpoint. Each is JSON:
 *
 *     files   the position without its generations, and their ids in order
 *     g<id>   one generation, so that a batch changes only the entries of the files that it was read from
 *     next    the record number that follows the position
 */
import type { EventTimeMemory } from '../../lib/parsers/event-time/finder.js';
import { decodeEntries, type StoredSource } from '../sending/checkpoint-entries.js';
import type { GenerationRecord } from './tracking/generation.js';
import type { LineSink, SinkWriter } from './sink.js';
import type { TrackedFiles } from './tracking/tracker.js';

export interface FilesPosition extends TrackedFiles {
  /** The state of timestamp detection for each source. */
  readonly times?: Readonly<Record<string, EventTimeMemory>> | undefined;
}

export type PositionEntries = ReadonlyMap<string, Buffer>;

/** A new layout must use a new id. */
export const sourceId = 'append:1';
/** An upper bound on the size that the server counts for an entry's key. */
const keyBytes = 64;

const json = (value: unknown): Buffer => Buffer.from(JSON.stringify(value));

/** Encodes successive positions, reusing the encodings of unchanged generations. */
export class PositionEncoder {
  #entries: PositionEntries = new Map();
  #records = new Map<number, GenerationRecord>();

  /** Returns the same object as before when nothing has changed. */
  encode({ generations, ...rest }: FilesPosition): PositionEntries {
    const before = this.#entries;
    const entries = new Map([['files', json({ ...rest, ids: generations.map(({ id }) => id) })]]);
    for (const record of generations) {
      const key = `g${record.id}`;
      const kept = hasSameFields(record, this.#records.get(record.id)) ? before.get(key) : undefined;
      entries.set(key, kept ?? json(record));
    }
    this.#records = new Map(generations.map((record) => [record.id, record]));
    if ([...entries].some(([key, value]) => !before.get(key)?.equals(value))) this.#entries = entries;
    return this.#entries;
  }
}

function hasSameFields(record: GenerationRecord, other: GenerationRecord | undefined): boolean {
  const keys = Object.keys(record) as (keyof GenerationRecord)[];
  return keys.length === Object.keys(other ?? {}).length && keys.every((key) => record[key] === other?.[key]);
}

/**
 * Returns undefined if the server has no position, or if the producer has since appended without one, as it does from a
 * pipe or in an older version.
 */
export function savedPosition({
  saved,
  nextNumber,
}: Pick<SinkWriter, 'saved' | 'nextNumber'>): FilesPosition | undefined {
  const entries = decodeEntries(saved).get(sourceId)?.checkpoint;
  const read = (key: string): unknown => JSON.parse(String(entries?.get(key)));
  if (entries === undefined || read('next') !== nextNumber) return undefined;
  const { ids, ...rest } = read('files') as Omit<FilesPosition, 'generations'> & { ids: number[] };
  return { ...rest, generations: ids.map((id) => read(`g${id}`) as GenerationRecord) };
}

/** Returns undefined if the server cannot store the position. */
export function toStoredSource(
  entries: PositionEntries,
  nextNumber: number,
  limits: LineSink['checkpointLimits'],
): StoredSource | undefined {
  if (limits === undefined) return undefined;
  const checkpoint = new Map(entries).set('next', json(nextNumber));
  let bytes = 0;
  for (const value of checkpoint.values()) bytes += keyBytes + value.length;
  // The other half is left for the header, and for entries that are stored in several parts.
  if (2 * checkpoint.size > limits.entries || 2 * bytes > limits.bytes) return undefined;
  return { generation: 0, hasEnded: false, checkpoint };
}
