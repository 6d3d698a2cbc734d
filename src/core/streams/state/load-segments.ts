/** Loads the table of segments: from the stored directory if that is current, or else from the descriptors. */
import { isLogboomError } from '../../../lib/base/errors.js';
import { forEachEntry } from '../../../lib/base/index-scan.js';
import type { IndexEntry, StateReader, StateScan } from '../../../lib/base/state-machine.js';
import { summaryOf, type SegmentRun, type SegmentSummary } from '../common/segment-summary.js';
import type { SealedSegment } from '../common/types.js';
import { decodeRunValue } from '../format/directory-values.js';
import { decodeNumberValue } from '../format/index-values.js';
import {
  directoryStampKey,
  keyBegunId,
  keyEndSeq,
  keyFirstSeq,
  Keyspace,
  keyspaceRange,
  keyStreamId,
  segmentKey,
} from '../format/keys.js';
import { decodeSegmentValue } from '../format/segment-values.js';
import { scanStoredBatches } from './batch-index.js';
import type { ClearingWork } from './clearing-work.js';
import type { SegmentTable } from './segment-table.js';
import type { StreamTable } from './stream-table.js';

const retiredScanMax = 1024;

/** Returns a seq above all others for a stream that is deleted. */
type FirstSeqOf = (streamId: number) => number;

/** The streams must be loaded first. */
export async function loadSegments(
  reader: StateReader,
  streams: StreamTable,
  segments: SegmentTable,
  clearing: ClearingWork,
): Promise<void> {
  await forEachEntry(reader, Keyspace.begunSegment, ({ key }) => segments.setBegun(keyBegunId(key), true));
  const firstSeqOf: FirstSeqOf = (id) => streams.applyingById(id)?.firstSeq ?? Number.MAX_SAFE_INTEGER - 1;
  const stored = await storedRuns(reader).catch(unlessCorrupt);
  const byStream = new Map<number, SegmentRun[]>();
  for (const run of stored ?? (await rebuiltRuns(reader, segments, firstSeqOf)))
    if (byStream.get(run.streamId)?.push(run) === undefined) byStream.set(run.streamId, [run]);
  for (const [streamId, runs] of byStream) {
    const { toSeq } = runs.at(-1) as SegmentRun;
    segments.setLoaded(streamId, runs);
    // A store that was installed from a snapshot never had the sealed batches, and has no record of clearing them.
    const [oldest] = await scanStoredBatches(reader, streamId, clearing.storedFrom(streamId), toSeq, 1);
    clearing.clearedBelow(streamId, oldest?.firstSeq ?? toSeq);
    clearing.sealedBelow(streamId, toSeq);
  }
  await noteRetired(reader, firstSeqOf, segments);
}

/** Visits the stored descriptors in the order of their keys, also those of retired segments. */
export function forEachDescriptor(state: StateScan, visit: (segment: SealedSegment) => void): Promise<void> {
  return forEachEntry(state, Keyspace.segment, ({ value }) => visit(decodeSegmentValue(value)));
}

function unlessCorrupt(error: unknown): undefined {
  if (!isLogboomError(error, 'DATA_CORRUPT')) throw error;
  return undefined;
}

/** Returns undefined if the directory is not current. */
async function storedRuns(reader: StateReader): Promise<SegmentRun[] | undefined> {
  const stamp = reader.getIndex(directoryStampKey);
  if (stamp === undefined || decodeNumberValue(stamp) !== reader.appliedLsn) return undefined;
  const runs: SegmentRun[] = [];
  await forEachEntry(reader, Keyspace.run, ({ value }) => runs.push(decodeRunValue(value)));
  return runs;
}

async function rebuiltRuns(
  reader: StateReader,
  { directory, runSegmentsMax }: SegmentTable,
  firstSeqOf: FirstSeqOf,
): Promise<SegmentRun[]> {
  const remove = ({ key }: IndexEntry): void =>
    directory.removeRun({ streamId: keyStreamId(key), fromSeq: keyFirstSeq(key) });
  // A corrupt run fails the scan, and the pages have the same places.
  await forEachEntry(reader, Keyspace.run, remove).catch(() => forEachEntry(reader, Keyspace.runPage, remove));
  const runs: SegmentRun[] = [];
  const rows: SegmentSummary[] = [];
  const endRun = (): void => {
    if (rows.length > 0) runs.push(directory.addRun(rows.splice(0)));
  };
  await forEachDescriptor(reader, (segment) => {
    if (segment.toSeq <= firstSeqOf(segment.streamId)) return;
    if (rows.length === runSegmentsMax || rows[0]?.streamId !== segment.streamId) endRun();
    rows.push(summaryOf(segment));
  });
  endRun();
  return runs;
}

/** Finds the retired descriptors that are left, by looking at the first one of each stream. */
async function noteRetired(reader: StateReader, firstSeqOf: FirstSeqOf, { retired }: SegmentTable): Promise<void> {
  const { to } = keyspaceRange(Keyspace.segment);
  for (let from = segmentKey(0, 0), limit = 1; ;) {
    const entries = await reader.scanIndex({ from, to, limit });
    const last = entries.at(-1)?.key;
    if (last === undefined) return;
    const isRetired = (key: Uint8Array): boolean => keyEndSeq(key) <= firstSeqOf(keyStreamId(key));
    for (const { key } of entries) if (isRetired(key)) retired.add(keyStreamId(key), keyEndSeq(key));
    from = isRetired(last) ? segmentKey(keyStreamId(last), keyEndSeq(last) + 1) : segmentKey(keyStreamId(last) + 1, 0);
    limit = isRetired(last) ? Math.min(2 * limit, retiredScanMax) : 1;
  }
}
