/** What sealing must come to on a healed cluster that nobody writes to, and whether each replica then gives every batch back. */
import { crc32 } from 'node:zlib';
import { batchKey } from '../../src/core/streams/format/keys.js';
import { historyReader, PageReader, type PageSlice, type ReadStart } from '../../src/core/streams/index.js';
import { isLogboomError } from '../../src/lib/base/errors.js';
import { Codec } from '../../src/lib/base/ports/compressor.js';
import { auditTopic, isSystemStream } from '../../src/lib/base/shards.js';
import type { KnownBatch, KnownStream } from '../checkers/history-book.js';
import { unmergedIn } from '../checkers/merge-checker.js';
import { replicaOn, type SegmentChecker } from '../checkers/segment-checker.js';
import { damageListPath, isOfSegments, segmentPath } from '../checkers/segment-places.js';
import { recordsOf } from '../clients/records.js';
import type { Cluster } from '../nodes/cluster.js';
import type { SimulatedNode } from '../nodes/simulated-node.js';
import type { Manager } from '../nodes/surroundings.js';
import type { SealingPlan } from '../plan.js';
import { expandRuns, SimulatedCompressor } from '../simulated-compressor.js';

export interface SealingEndingParts {
  readonly cluster: Cluster;
  readonly segments: SegmentChecker;
  readonly plan: SealingPlan;
  /** The replicas of all groups of streams. */
  readonly members: () => readonly Member[];
  /** Lets time pass until something is so; answers what is missing after so long. */
  readonly until: (limitMs: number, what: string, isSo: () => boolean) => string | undefined;
}

interface Member {
  readonly node: SimulatedNode;
  readonly partitionId: number;
}

type Replica = Manager['replicas'][number];

const restMsMax = 240_000;
const lookEveryMs = 1000;
const samples = 8;
/** An estimate is kept until a fifth of its records is sealed or deleted, and two of its samples may lie there. */
const samplesInTailMin = samples - 2;
/** It is also kept until the tail has grown by a quarter, so the samples lie at least a tenth of the tail apart. */
const stepsMax = 1.25 * samples;

/** The fewest batches that a sealer may take a tail for. It samples by seq and scales by records, so at worst it hits the largest. */
export function leastEstimateOf(tail: readonly Pick<KnownBatch, 'recordCount'>[]): number {
  const counts = tail.map(({ recordCount }) => recordCount).sort((one, other) => other - one);
  const records = counts.reduce((sum, count) => sum + count, 0);
  const hit = counts.flatMap((count) => Array<number>(Math.ceil((stepsMax * count) / records)).fill(count));
  return hit.slice(0, samplesInTailMin).reduce((sum, count) => sum + records / samples / count, 0);
}

export class SealingEnding {
  readonly #parts: SealingEndingParts;

  constructor(parts: SealingEndingParts) {
    this.#parts = parts;
  }

  /** Answers what is missing. */
  run(): string | undefined {
    return this.#rest() ?? this.#readBack();
  }

  #rest(): string | undefined {
    const { cluster, segments, plan, until } = this.#parts;
    const { world } = cluster;
    const files = Math.max(0, ...Array.from(segments.history.partitions.values(), ({ sealed }) => sealed.size));
    // Damage that no reader meets is found by the scrub, whose pass may just have been there.
    const scrubMs = 2 * (plan.scrubIntervalMs + files * Math.max(1000, plan.intervalMs));
    let [missing, lookAtMs]: [string | undefined, number] = ['a first look', 0];
    until(restMsMax + scrubMs + 4 * (cluster.plan.snapshots?.graceMs ?? 0), '', () => {
      if (world.nowMs < lookAtMs) return false;
      this.#tickQuietReplicas();
      [missing, lookAtMs] = [this.#missing(), world.nowMs + lookEveryMs];
      return missing === undefined;
    });
    if (missing === undefined) cluster.count('runs ended with sealing at rest');
    return missing && `sealing at rest: ${missing}`;
  }

  /** The server does so twice a minute. That is often for its grace period of hours, but too seldom for the simulated one. */
  #tickQuietReplicas(): void {
    for (const { node, partitionId } of this.#parts.members()) {
      const replica = replicaOn(node, partitionId);
      if (replica?.group.isQuiet === true) replica.tickBackground();
    }
  }

  #missing(): string | undefined {
    for (const member of this.#parts.members()) {
      const replica = replicaOn(member.node, member.partitionId);
      // A node that is stopping still lists its replicas.
      const missing =
        replica !== undefined && replica.stopped === undefined
          ? (this.#inLog(replica) ?? this.#unmerged(replica) ?? this.#onDisk(member.node, replica))
          : 'a running replica';
      if (missing !== undefined) return `node ${member.node.id}, partition ${member.partitionId}: ${missing}`;
    }
    return this.#orphan();
  }

  #inLog({ partitionId, machine }: Replica): string | undefined {
    const { cluster, segments, plan } = this.#parts;
    const { begun, streams } = segments.history.of(partitionId);
    if (begun.size > 0) return `the end of the begun segments ${[...begun].join(' ')}`;
    let batches = 0;
    for (const [id, { tail, retention, storedBytes }] of streams) {
      const name = machine.streamById(id)?.name ?? '';
      if (isSystemStream(name) || name === auditTopic) continue;
      const { retentionBytes = 1, retentionAgeMs } = retention ?? {};
      const estimate = leastEstimateOf(tail);
      const isLong = estimate > plan.segmentBatches;
      if (isLong && retentionBytes === 0 && retentionAgeMs === 0)
        return `the seal of ${tail.length} batches of ${name}`;
      if (isLong) batches += estimate;
      // Nothing holds back the retention of the plan's own streams.
      const isPlanned = cluster.plan.streams.some((stream) => stream.name === name && stream.retentionBytes > 0);
      if (isPlanned && retention && storedBytes > retentionBytes) return `the retention of ${name}`;
    }
    return batches > plan.tailBatches ? `the seal of a tail of ${Math.ceil(batches)} batches or more` : undefined;
  }

  #unmerged({ partitionId }: Replica): string | undefined {
    const { segments, plan } = this.#parts;
    if (plan.mergeIntervalMs === undefined) return undefined;
    for (const stream of segments.history.of(partitionId).streams.values()) {
      const small = unmergedIn(stream, plan.segmentBytes);
      if (small !== undefined) return `the merge of segment ${small.id} with the next`;
    }
    return undefined;
  }

  #onDisk(node: SimulatedNode, replica: Replica): string | undefined {
    const { segments } = this.#parts;
    for (const segment of segments.history.of(replica.partitionId).segmentsAt()) {
      const place = segments.tiers.placeOf(node, segment);
      const isLocal = segments.hasIntactFile(node, segment);
      if (!isLocal && (place === 'disk' || !segments.tiers.mayBeRemote(segment)))
        return `a sound ${segmentPath(segment)}`;
      if (isLocal && place === 'repository') return `the eviction of ${segmentPath(segment)}`;
      if (segments.objects.isDamaged(segment)) return `a sound object of segment ${segment.id}`;
      const key = batchKey(segment.streamId, segment.toSeq - segment.last.recordCount);
      if (replica.reader.getIndex(key) !== undefined) return `the release of segment ${segment.id}`;
    }
    return undefined;
  }

  #orphan(): string | undefined {
    const { cluster, segments, members } = this.#parts;
    for (const node of cluster.nodes.filter(({ isUp }) => isUp)) {
      const held = members().filter((member) => member.node === node);
      const live = held.flatMap(({ partitionId }) => segments.history.of(partitionId).segmentsAt());
      const paths = node.disk.paths();
      // A damaged file that waits for its eviction, as on a node whose clock is not trusted, stays in the scrub's list.
      const damaged = live.filter((each) => paths.includes(segmentPath(each)) && !segments.hasIntactFile(node, each));
      const named = new Set([...live.map(segmentPath), ...damaged.map(damageListPath)]);
      const orphan = paths.find((path) => isOfSegments(path) && !named.has(path));
      if (orphan !== undefined) return `node ${node.id}: the deletion of ${orphan}`;
    }
    const object = segments.objects.orphan();
    return object && `the deletion of the object ${object}`;
  }

  #readBack(): string | undefined {
    const { cluster, segments, members, until } = this.#parts;
    let left = 0;
    for (const { node, partitionId } of members()) {
      const replica = replicaOn(node, partitionId) as Replica;
      for (const [id, stream] of segments.history.of(partitionId).streams) {
        if (stream.segments.length === 0) continue;
        left += 1;
        if (!stream.segments.every((segment) => segments.hasIntactFile(node, segment)))
          cluster.count('streams read back from the repository');
        const told = (problem: string | undefined): void => {
          left -= 1;
          const what = (): string => `node ${node.id}, partition ${partitionId}, stream ${id}: ${problem}`;
          cluster.verdict.require(problem === undefined, 'sealing-changes-no-answer', what);
        };
        this.#compare({ node, replica, id, stream }).then(told, (error: unknown) =>
          told(isLogboomError(error, 'RECORD_TRIMMED') ? undefined : String(error)),
        );
      }
    }
    return until(restMsMax, 'the sealed batches of all replicas', () => left === 0);
  }

  /** Reads all batches, and from the time of one of them. Answers what differs. */
  async #compare(parts: {
    node: SimulatedNode;
    replica: Replica;
    id: number;
    stream: KnownStream;
  }): Promise<string | undefined> {
    const { node, replica, id, stream } = parts;
    const { cluster } = this.#parts;
    const batches = [...stream.batches];
    const { machine } = replica;
    const pages = new PageReader({ machine, compressor: new SimulatedCompressor(node.clock), crc32 });
    const name = machine.streamById(id)?.name ?? '';
    const read = async (start: ReadStart): Promise<readonly PageSlice[]> => {
      const acceptCodecs = [Codec.none, Codec.zstd, Codec.zstdLabels];
      const request = { start, direction: 'forward', limit: 10_000, acceptCodecs } as const;
      return (await pages.readPage(historyReader(replica), name, request)).slices;
    };
    for (let at = 0; at < batches.length;) {
      const slices = await read({ type: 'seq', seq: (batches[at] as KnownBatch).firstSeq });
      cluster.erasures?.read(name, recordsOf(slices), cluster.world.nowMs);
      // A page may end inside of its last batch.
      for (const slice of slices.length > 1 ? slices.slice(0, -1) : [slices[0]]) {
        const batch = batches[at++];
        const given = slice && { ...slice, contentCrc: batch?.isErased === true ? batch.contentCrc : crcOf(slice) };
        const [expected, found] = [batch, given].map(describe);
        if (at <= batches.length && found !== expected) return `reads ${found} in place of ${expected}`;
      }
    }
    const { appendTimeMs: timeMs } = cluster.random('sealing ending').pick(batches);
    const [first] = await read({ type: 'since', timeMs });
    const expected = batches.find(({ appendTimeMs }) => appendTimeMs >= timeMs)?.firstSeq ?? 0;
    cluster.count('sealed streams read back');
    const isRight = first?.firstSeq === expected || expected < stream.firstSeq;
    return isRight ? undefined : `a read since ${timeMs} begins at seq ${first?.firstSeq}, not ${expected}`;
  }
}

const crcOf = ({ codec, payload, uncompressedBytes }: PageSlice): number =>
  crc32(codec === Codec.none ? payload : expandRuns(payload, uncompressedBytes));

const describe = (batch: Omit<KnownBatch, 'bytesBefore'> | undefined): string =>
  `${batch?.recordCount} records at seq ${batch?.firstSeq}, LSN ${batch?.lsn}, time ${batch?.appendTimeMs}, CRC ${batch?.contentCrc}`;
