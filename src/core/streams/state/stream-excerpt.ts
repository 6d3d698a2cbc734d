/** Reads a few streams of a state whose scans are slow, as those of a snapshot in the repository are. */
import { forEachEntry, forEachPage } from '../../../lib/base/index-scan.js';
import type { StateReader } from '../../../lib/base/state-machine.js';
import type { CheckpointPage, StreamView } from '../common/types.js';
import { decodeProducerValue, decodeStreamValue } from '../format/index-values.js';
import { entryTimeKey, keyEndSeq, keyProducerId, Keyspace, producerKey, streamRange } from '../format/keys.js';
import { decodeEntryTimeValue } from '../format/time-values.js';
import { readCheckpointPage } from './checkpoint-entries.js';
import { loadStream } from './load.js';
import { viewOf } from './stream-table.js';

export type StreamOutline = Omit<StreamView, 'timeResets' | 'erasures'>;

interface ProducerCheckpoint extends CheckpointPage {
  readonly producerId: string;
  readonly lastSeq: number;
}

const producersMax = 1000;

export async function outlineStreams(
  reader: StateReader,
  isWanted: (name: string) => boolean,
): Promise<StreamOutline[]> {
  const found: StreamOutline[] = [];
  await forEachPage(reader, Keyspace.stream, async (entries) => {
    for (const entry of entries.filter(({ value }) => isWanted(decodeStreamValue(value).name)))
      found.push(viewOf(await loadStream(reader, entry, new Map(), new Map())));
  });
  return found;
}

/** Returns the time of the state's last change other than an append. */
export function lastChangeMsOf(reader: StateReader): number {
  const value = reader.getIndex(entryTimeKey);
  return value === undefined ? 0 : decodeEntryTimeValue(value).latestMs;
}

/** Returns the first page of the checkpoint of each producer whose id has the prefix. */
export async function checkpointsByPrefix(
  reader: StateReader,
  streamId: number,
  prefix: string,
): Promise<ProducerCheckpoint[]> {
  const range = { from: producerKey(streamId, prefix), to: producerKey(streamId, `${prefix}\u{10ffff}`) };
  const found: ProducerCheckpoint[] = [];
  for (const { key, value } of await reader.scanIndex({ ...range, limit: producersMax })) {
    const producerId = keyProducerId(key);
    // Such a state cannot look the producer up synchronously.
    const knowing: StateReader = { ...reader, getIndex: () => value };
    const page = await readCheckpointPage(knowing, { id: streamId }, producerId, new Uint8Array(0));
    if (page !== undefined) found.push({ ...page, producerId, lastSeq: decodeProducerValue(value).lastSeq });
  }
  return found;
}

/** Returns a state that has only this stream. Its descriptors are held in memory, because they are looked up synchronously. */
export async function narrowToStream(reader: StateReader, streamId: number): Promise<StateReader> {
  const descriptors = new Map<number, Uint8Array>();
  const narrowed: StateReader = {
    ...reader,
    getIndex: (key) => (key[0] === Keyspace.segment ? descriptors.get(keyEndSeq(key)) : reader.getIndex(key)),
    scanIndex(range) {
      const own = streamRange(range.from[0] as Parameters<typeof streamRange>[0], streamId);
      const from = sortsBefore(own.from, range.from) ? range.from : own.from;
      const to = sortsBefore(range.to, own.to) ? range.to : own.to;
      return reader.scanIndex({ ...range, from, to });
    },
  };
  await forEachEntry(narrowed, Keyspace.segment, ({ key, value }) => descriptors.set(keyEndSeq(key), value));
  return narrowed;
}

function sortsBefore(key: Uint8Array, other: Uint8Array): boolean {
  const at = other.findIndex((byte, index) => byte !== key[index]);
  return at >= 0 && (key[at] ?? -1) < (other[at] as number);
}
