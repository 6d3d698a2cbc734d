/** Loads the in-memory tables from the state store. */
import { forEachEntry, forEachPage } from '../../../lib/base/index-scan.js';
import type { IndexEntry, StateReader } from '../../../lib/base/state-machine.js';
import type { ClearingWork } from './clearing-work.js';
import { decodeBatchValue, decodeNumberValue, decodeStreamValue } from '../format/index-values.js';
import { keyFirstSeq, keyMarkLsn, keyProducerLsn, Keyspace, keyStreamId, streamRange } from '../format/keys.js';
import { decodeMarkValue } from '../format/erasure-values.js';
import { decodeTimeResetsValue } from '../format/time-values.js';
import { noErasures, type ErasureMark, type StreamErasures } from '../common/erasures.js';
import type { TimeReset } from '../common/time-reset.js';
import type { StreamState, StreamTable } from './stream-table.js';

/** The number of streams whose newest batch is looked up at the same time. */
const concurrency = 64;

/** Fills the tables and returns the time of the latest append. */
export async function loadStreams(reader: StateReader, streams: StreamTable, clearing: ClearingWork): Promise<number> {
  let lastAppendMs = 0;
  const resets = new Map<number, TimeReset[]>();
  await forEachEntry(reader, Keyspace.timeResets, ({ key, value }) =>
    resets.set(keyStreamId(key), decodeTimeResetsValue(value)),
  );
  const erasures = await loadErasures(reader);
  await forEachEntry(reader, Keyspace.cleared, ({ key, value }) =>
    clearing.clearedBelow(keyStreamId(key), decodeNumberValue(value)),
  );
  await forEachPage(reader, Keyspace.stream, async (entries) => {
    for (let from = 0; from < entries.length; from += concurrency) {
      const loaded = await Promise.all(
        entries.slice(from, from + concurrency).map((entry) => loadStream(reader, entry, resets, erasures)),
      );
      for (const stream of loaded) {
        streams.add(stream);
        if (stream.firstSeq > 0) clearing.firstSeqSet(0, stream.id, stream.firstSeq);
        lastAppendMs = Math.max(lastAppendMs, stream.lastAppendMs);
      }
    }
  });
  await forEachEntry(reader, Keyspace.deletedStream, ({ key }) => clearing.streamDeleted(0, keyStreamId(key)));
  await forEachEntry(reader, Keyspace.droppedCheckpoint, ({ key }) =>
    clearing.checkpointDropped(0, keyStreamId(key), keyProducerLsn(key)),
  );
  return lastAppendMs;
}

/** Returns the erasures, keyed by stream id. */
async function loadErasures(reader: StateReader): Promise<Map<number, StreamErasures>> {
  const erasures = new Map<number, { lastLsn: number; marks: ErasureMark[] }>();
  await forEachEntry(reader, Keyspace.lastErasure, ({ key, value }) =>
    erasures.set(keyStreamId(key), { lastLsn: decodeNumberValue(value), marks: [] }),
  );
  await forEachEntry(reader, Keyspace.erasureMark, ({ key, value }) =>
    erasures.get(keyStreamId(key))?.marks.push({ lsn: keyMarkLsn(key), ranges: decodeMarkValue(value) }),
  );
  return erasures;
}

/** Returns the stored stream, brought up to its newest batch. */
export async function loadStream(
  reader: StateReader,
  entry: IndexEntry,
  resets: ReadonlyMap<number, TimeReset[]>,
  erasures: ReadonlyMap<number, StreamErasures>,
): Promise<StreamState> {
  const id = keyStreamId(entry.key);
  const state = {
    id,
    timeResets: resets.get(id) ?? [],
    erasures: erasures.get(id) ?? noErasures,
    ...decodeStreamValue(entry.value),
  };
  const [newest] = await reader.scanIndex({ ...streamRange(Keyspace.batch, id), reverse: true, limit: 1 });
  if (newest === undefined) return state;
  const firstSeq = keyFirstSeq(newest.key);
  if (firstSeq < state.nextSeq) return state;
  const batch = decodeBatchValue(newest.value);
  state.nextSeq = firstSeq + batch.recordCount;
  state.bytesThrough = batch.bytesThrough;
  state.lastAppendMs = batch.appendTimeMs;
  return state;
}
