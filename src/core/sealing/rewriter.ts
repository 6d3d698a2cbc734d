/**
 * Rewrites segments one at a time: those that hold records marked for erasure, and those that the reindexer, the merger, the
 * takeover and a recovery ask for. Only the leader runs it. A new file is sealed only in the place of those that it was made from, so two
 * rewrites of one segment cannot undo each other.
 */
import { backoffMs } from '../../lib/async/backoff.js';
import { Semaphore } from '../../lib/async/semaphore.js';
import { assert, InvariantViolation } from '../../lib/base/assert.js';
import { LogboomError } from '../../lib/base/errors.js';
import { LogRate } from '../../lib/base/log-rate.js';
import type { SegmentDraft, SegmentLayout, TailBatch } from '../../lib/base/ports/segment-codec.js';
import { topicOfStream } from '../../lib/base/shards.js';
import { expectResult, isTiered, markedSegment, requireStreamById } from '../streams/index.js';
import type { ErasureMark, SealedSegment } from '../streams/index.js';
import { loadOldBatches, type OldBatches, type OldFile } from './old-batches.js';
import {
  beginSegment,
  buildSegment,
  commitMerge,
  commitSegment,
  copyToQuorum,
  heldSearchVersion,
  propose,
  wantedSearchVersion,
  type SealIntent,
} from './seal.js';
import type { RangeDescriptor } from './segment-loader.js';
import type { ReplicaSealingParts } from './types.js';
import { UnarchivedFiles } from './unarchived-files.js';

export interface RecoveredRange {
  readonly facts: RangeDescriptor;
  readonly batches: readonly TailBatch[];
  /** Whether the batches come from a plain file. */
  readonly isPlain: boolean;
}

interface Build {
  readonly facts: RangeDescriptor;
  readonly generation: number;
  readonly layout: Omit<SegmentLayout, 'topic'>;
  readonly load: (draft: SegmentDraft, marks: readonly ErasureMark[]) => Promise<void> | void;
}

const retryIntervalsMax = 30;
const logEveryMs = 60_000;

export class Rewriter {
  /** The segment that is being written, which the sealer must not abort. */
  intent: SealIntent | undefined;
  /** Whether marked segments were found at the last look. */
  isErasing = false;
  readonly #parts: ReplicaSealingParts;
  readonly #turn = new Semaphore(1);
  /** The consecutive failures of each stream id. */
  readonly #failures = new Map<
    number,
    { readonly count: number; readonly retryAtMs: number; readonly problem: string }
  >();
  readonly #logRate = new LogRate(logEveryMs);
  /** The applied LSN at which no segment had records marked for erasure. The search is skipped until more is applied. */
  #settledLsn: number | undefined;
  /** The new files of segments that had been evicted. These files stay on the disks until a snapshot includes them. */
  readonly #unarchived: UnarchivedFiles;

  constructor(parts: ReplicaSealingParts) {
    this.#parts = parts;
    this.#unarchived = new UnarchivedFiles(parts);
  }

  /**
   * The reason why a segment could not be rewritten; empty if there is none. A first failure is not reported, because
   * it is usually a race with retention or an election.
   */
  get problem(): string {
    return [...this.#failures.values()].findLast(({ count }) => count > 1)?.problem ?? '';
  }

  forgetFailures(): void {
    this.#failures.clear();
  }

  /**
   * Rewrites all marked segments, which may take hours. Calls must not overlap.
   * @throws LogboomError while the replica cannot be read
   */
  async round(signal: AbortSignal): Promise<void> {
    const { replica, environment } = this.#parts;
    while (!signal.aborted && this.#settledLsn !== replica.lsns.applied) {
      const marked = this.#firstMarked();
      this.isErasing = marked.size > 0;
      if (marked.size === 0) this.#settledLsn = replica.lsns.applied;
      for (const streamId of this.#failures.keys()) if (!marked.has(streamId)) this.#failures.delete(streamId);
      const nowMs = environment.clock.monotonicMs();
      const due = [...marked.values()].filter(
        ({ streamId }) => (this.#failures.get(streamId)?.retryAtMs ?? 0) <= nowMs,
      );
      if (due.length === 0) return;
      for (const segment of due) {
        if (signal.aborted || (await this.waitsForSnapshot())) return;
        await this.#tryToRewrite(segment, signal);
      }
    }
  }

  /**
   * Requests a snapshot and returns true if rewritten files take too much space. The history may be far larger than the
   * disks, and rewriting adds too little to the Raft log to trigger a snapshot by size.
   */
  async waitsForSnapshot(): Promise<boolean> {
    const lsn = await this.#unarchived.awaitedLsn();
    if (lsn !== undefined) this.#parts.replica.askToPurge(lsn);
    return lsn !== undefined;
  }

  /** Returns the next segment to rewrite for each stream id. */
  #firstMarked(): Map<number, SealedSegment> {
    const { machine } = this.#parts.replica;
    const marked = new Map<number, SealedSegment>();
    for (const streamId of machine.segments.streamIds()) {
      for (const mark of machine.streamById(streamId)?.erasures.marks ?? []) {
        const segment = markedSegment(mark, machine.segments.of(streamId));
        if (segment === undefined) continue;
        marked.set(streamId, segment);
        break;
      }
    }
    return marked;
  }

  async #tryToRewrite(old: SealedSegment, signal: AbortSignal): Promise<void> {
    try {
      await this.replace(old, this.#parts.replica.segments.reads, signal);
    } catch (error) {
      if (error instanceof InvariantViolation) throw error;
      if (!signal.aborted) this.#failed(old, error);
    }
  }

  /** Seals a new file in the place of the segment, without the records that are marked. @throws LogboomError, DiskError */
  replace(old: SealedSegment, source: OldBatches, signal: AbortSignal): Promise<void> {
    return this.#inTurn(signal, async () => {
      const { replica, metrics } = this.#parts;
      const wasRemote = replica.segments.reads.isRemote(old);
      const segment = await this.#build([{ old, source }], { blockBytes: old.search?.blockBytes }, signal);
      await this.#seal(old, segment, signal);
      if (wasRemote) this.#unarchived.add(segment);
      this.#failures.delete(old.streamId);
      metrics.count('rewrites');
    });
  }

  /**
   * Like `replace`, but seals the new file only if it has the newest index. Returns undefined if the segment is gone already.
   * @throws LogboomError, DiskError
   */
  reindex(old: SealedSegment, signal: AbortSignal): Promise<SealedSegment | undefined> {
    return this.#inTurn(signal, async () => {
      const { machine, segments } = this.#parts.replica;
      if (machine.segments.byId(old.id) === undefined) return undefined;
      const searchVersion = wantedSearchVersion(this.#parts);
      const layout = { blockBytes: old.search?.blockBytes, searchVersion };
      const segment = await this.#build([{ old, source: segments.reads }], layout, signal);
      if (segment.search?.version !== searchVersion)
        throw new LogboomError('WORKER_FAILED', 'its columns could not be built');
      await this.#seal(old, segment, signal);
      return segment;
    });
  }

  /**
   * Seals one file in the place of consecutive segments. Returns undefined if one of them is gone, if its source has become remote,
   * and during another rewrite, which may be waiting for the repository.
   * @throws LogboomError, DiskError
   */
  async merge(olds: readonly OldFile[], signal: AbortSignal): Promise<SealedSegment | undefined> {
    if (this.#turn.used > 0) return undefined;
    return this.#inTurn(signal, async () => {
      const { replica, options } = this.#parts;
      const { machine } = replica;
      if (olds.some(({ old, source }) => machine.segments.current(old) === undefined || source.isRemote(old)))
        return undefined;
      const isPlain = olds.every(
        ({ old }) => old.search === undefined || machine.streamById(old.streamId)?.config.indexDisabled === true,
      );
      const merged = await this.#build(olds, { blockBytes: isPlain ? undefined : options.blockBytes }, signal);
      const partIds = olds.map(({ old }) => old.id);
      await copyToQuorum(this.#parts, merged, signal);
      await commitMerge(this.#parts, merged, partIds);
      return merged;
    });
  }

  /** Seals deleted records at their seqs. Their marks were applied when they were read. @throws LogboomError, DiskError */
  recover({ facts, batches, isPlain }: RecoveredRange, signal: AbortSignal): Promise<void> {
    return this.#inTurn(signal, async () => {
      const parts = this.#parts;
      const { config } = requireStreamById(parts.replica.machine, facts.streamId);
      const layout = { blockBytes: isPlain || config.indexDisabled ? undefined : parts.options.blockBytes };
      await parts.space.require('appends', facts.bytesThrough - facts.bytesBefore);
      const load = (draft: SegmentDraft): void => draft.add(batches);
      // The file counts as rewritten (generation 1), because no replica has these batches in its store.
      const segment = await this.#draftAndBuild({ facts, generation: 1, layout, load }, signal);
      await copyToQuorum(parts, segment, signal);
      expectResult(await propose(parts, { type: 'recover-segment', segment }), 'stream-updated');
      if (isTiered(config)) this.#unarchived.add(segment);
    });
  }

  async #inTurn<Result>(signal: AbortSignal, work: () => Promise<Result>): Promise<Result> {
    const release = await this.#turn.acquire(1, signal);
    try {
      return await work();
    } finally {
      this.intent = undefined;
      release();
    }
  }

  async #seal(old: SealedSegment, segment: SealedSegment, signal: AbortSignal): Promise<void> {
    assert(segment.id > old.id, () => `segment ${old.id} is replaced by the older segment ${segment.id}`);
    await copyToQuorum(this.#parts, segment, signal);
    await commitSegment(this.#parts, segment);
  }

  async #build(
    olds: readonly OldFile[],
    layout: Omit<SegmentLayout, 'topic'>,
    signal: AbortSignal,
  ): Promise<SealedSegment> {
    const parts = this.#parts;
    const segments = olds.map(({ old }) => old);
    const fileBytes = segments.reduce((sum, old) => sum + old.fileBytes, 0);
    await parts.space.require('sealing', fileBytes);
    // Try the repository before taking a build permit, so that a repository that hangs does not block sealing.
    for (const { old, source } of olds)
      if (source.isRemote(old)) await source.payloads(old, { indexes: [0], isCompact: true }, signal);
    const load: Build['load'] = async (draft, marks) => {
      for (const file of olds) await loadOldBatches(parts.environment, { ...file, marks }, draft, signal);
    };
    const generation = 1 + Math.max(...segments.map((old) => old.generation));
    return this.#draftAndBuild({ facts: joinedRange(segments), generation, layout, load }, signal);
  }

  #draftAndBuild({ facts, generation, layout, load }: Build, signal: AbortSignal): Promise<SealedSegment> {
    const parts = this.#parts;
    const { replica, builds } = parts;
    return builds.run(async () => {
      const { name, erasures } = requireStreamById(replica.machine, facts.streamId);
      const draft = replica.segments.codec.draft({
        topic: topicOfStream(name),
        searchVersion: heldSearchVersion(parts),
        ...layout,
      });
      await load(draft, erasures.marks);
      const intent: SealIntent = { id: undefined, afterLsn: replica.lsns.applied };
      assert(
        this.intent === undefined,
        () => `the records from seq ${facts.fromSeq} are rewritten while segment ${this.intent?.id} is in progress`,
      );
      this.intent = intent;
      intent.id = await beginSegment(parts, facts.streamId, erasures.lastLsn);
      return buildSegment(parts, intent.id, { draft, facts, generation }, signal);
    });
  }

  #failed({ id, streamId }: SealedSegment, error: unknown): void {
    const { replica, environment, options } = this.#parts;
    const nowMs = environment.clock.monotonicMs();
    const count = (this.#failures.get(streamId)?.count ?? 0) + 1;
    const waitMs = backoffMs({ minMs: options.intervalMs, maxMs: retryIntervalsMax * options.intervalMs }, count);
    const problem = `segment ${id} cannot be written anew for an erasure: ${(error as Error).message}`;
    this.#failures.set(streamId, { count, retryAtMs: nowMs + waitMs, problem });
    const heldBack = count > 1 ? this.#logRate.take(nowMs) : undefined;
    if (heldBack === undefined) return;
    const facts = { partition: replica.partitionId, segment: id, error, heldBack };
    environment.logger.warn('a segment cannot be written anew for an erasure; its records stay hidden', facts);
  }
}

/** Describes the batches of one or more consecutive segments. */
function joinedRange(segments: readonly RangeDescriptor[]): RangeDescriptor {
  return segments.reduce((range, { fromSeq, toSeq, bytesThrough, last, batchCount, appendTimeMsMax }) => {
    assert(
      range.toSeq === fromSeq,
      () => `a segment that ends at seq ${range.toSeq} is merged with one from seq ${fromSeq}`,
    );
    return {
      ...range,
      toSeq,
      bytesThrough,
      last,
      batchCount: range.batchCount + batchCount,
      appendTimeMsMax: Math.max(range.appendTimeMsMax, appendTimeMsMax),
    };
  });
}
