/**
 * The segments of a snapshot that have no intact object.
 *
 * All replicas of a partition must declare the same ones lost, although an object may break or be put back between two
 * nodes' restores. So the first node that has read a partition's segments stores its verdict, with put-if-absent, as
 * `restored/partition-<id>.json`, and every node follows that. A node that lacks a file which is not declared lost
 * fetches it from the others when it runs.
 */
import * as z from 'zod';
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import type { PartitionId } from '../../lib/base/ids.js';
import { shardIndexOf, topicOfStream } from '../../lib/base/shards.js';
import type { Manifest, PartitionArchive, SnapshotRepository } from '../../core/snapshot/index.js';
import { prefixOf, type PlannedPartition, type RestorePlan } from './plan.js';
import { readSnapshotSegments, readSnapshotStreams } from './snapshot-reader.js';

export interface LostRecords {
  readonly topic: string;
  readonly shard: number;
  readonly fromSeq: number;
  /** The seq after the last lost record. */
  readonly toSeq: number;
  readonly firstAppendUnixMs: number;
  readonly lastAppendUnixMs: number;
  readonly segment: number;
  readonly object: string;
  /** Whether the restore declares them lost. If not, the new cluster still looks for a copy, and reads of them fail. */
  readonly isGivenUp: boolean;
}

const verdictSchema = z.object({ formatVersion: z.literal(1), lost: z.array(z.int().min(1)) });

export class LossVerdict {
  readonly #repository: SnapshotRepository;
  readonly #clusterId: string;
  readonly #name: string;

  constructor(repository: SnapshotRepository, { clusterId }: RestorePlan, partitionId: PartitionId) {
    this.#repository = repository;
    this.#clusterId = clusterId;
    this.#name = `restored/partition-${partitionId}.json`;
  }

  /** Returns the ids of the segments that are declared lost, or undefined if no node has decided yet. */
  async read(signal: AbortSignal): Promise<ReadonlySet<number> | undefined> {
    try {
      const bytes = await this.#repository.readDocument(this.#clusterId, this.#name, { signal });
      return new Set(verdictSchema.parse(JSON.parse(new TextDecoder().decode(bytes))).lost);
    } catch (error) {
      if (isLogboomError(error, 'SNAPSHOT_NOT_FOUND')) return undefined;
      if (isLogboomError(error) || signal.aborted) throw error;
      const object = `${this.#clusterId}/${this.#name}`;
      throw new LogboomError('SNAPSHOT_CORRUPT', `${object} of the snapshot repository is damaged`, {
        facts: { object },
      });
    }
  }

  /** This has no effect if another node has decided first. */
  propose(lost: readonly number[], signal: AbortSignal): Promise<void> {
    const bytes = new TextEncoder().encode(`${JSON.stringify({ formatVersion: 1, lost })}\n`);
    return this.#repository.writeDocument(this.#clusterId, this.#name, bytes, { signal });
  }
}

/** Names the records of some of a snapshot's segments, by stream and seq. */
export async function lostRecordsOf(
  archive: PartitionArchive,
  manifest: Manifest,
  { ids, declaredLost }: { readonly ids: ReadonlySet<number>; readonly declaredLost: ReadonlySet<number> },
  signal: AbortSignal,
): Promise<LostRecords[]> {
  if (ids.size === 0) return [];
  const names = new Map((await readSnapshotSegments(archive, manifest, signal)).map(({ id, name }) => [id, name]));
  const snapshot = await readSnapshotStreams(archive, manifest, signal);
  const segments = await snapshot.segmentsWith(ids);
  return snapshot.streams.flatMap((stream) =>
    segments
      .filter(({ streamId }) => streamId === stream.id)
      .map(({ id, fromSeq, toSeq, firstAppendTimeMs, appendTimeMsMax }) => ({
        topic: topicOfStream(stream.name),
        shard: shardIndexOf(stream.name),
        fromSeq: Math.max(fromSeq, stream.firstSeq),
        toSeq,
        firstAppendUnixMs: firstAppendTimeMs,
        lastAppendUnixMs: appendTimeMsMax,
        segment: id,
        object: `${archive.prefixes.segments}${names.get(id)}`,
        isGivenUp: declaredLost.has(id),
      })),
  );
}

/** Returns the records whose objects are missing or have the wrong size. A dry run uses it, since it reads no segment. */
export async function foreseeLosses(
  repository: SnapshotRepository,
  plan: RestorePlan,
  { id, snapshot }: PlannedPartition,
  signal: AbortSignal,
): Promise<LostRecords[]> {
  if (snapshot === undefined) return [];
  const archive = repository.partition(prefixOf(plan, snapshot), id);
  const manifest = await archive.read(snapshot.manifest, { signal });
  const sizes = await archive.sizesBelow(archive.prefixes.segments, { signal });
  const segments = await readSnapshotSegments(archive, manifest, signal);
  const absent = segments.filter(({ name, fileBytes }) => sizes.get(name) !== fileBytes);
  const ids = new Set(snapshot.survivor?.missingSegments ?? absent.map((segment) => segment.id));
  return lostRecordsOf(archive, manifest, { ids, declaredLost: plan.allowMissing ? ids : new Set() }, signal);
}

export function lostRecordsText(lost: LostRecords): string {
  const { topic, shard, fromSeq, toSeq } = lost;
  const [first, last] = [lost.firstAppendUnixMs, lost.lastAppendUnixMs].map((timeMs) => new Date(timeMs).toISOString());
  return `seqs ${fromSeq} to ${toSeq - 1} of topic ${topic}, shard ${shard}, appended from ${first} to ${last}`;
}
