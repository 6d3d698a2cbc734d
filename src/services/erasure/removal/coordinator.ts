/**
 * Drives the open erasures for one term as the leader of `@erasures`: stores them, hides their records, and removes the
 * bytes.
 */
import { assert } from '../../../lib/base/assert.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import { inParallel } from '../../../lib/async/in-parallel.js';
import { LogboomError, outcomeUnknown } from '../../../lib/base/errors.js';
import { plural } from '../../../lib/base/format.js';
import type { NodeId, PartitionId } from '../../../lib/base/ids.js';
import { limitReached, limits } from '../common/limits.js';
import type { ExportedFiles, ShardPositions } from '../common/ports.js';
import { chunkKeys, erasureOf, erasuresOf, isOpen, positionsOf } from '../common/table.js';
import type { Chunk, Entries, ErasureTable, StoredErasure, ErasureTableValue } from '../common/table.js';
import { tryStep, problemOf, Removal } from './removal.js';
import type { ErasureStepParts, ErasureSteps } from './steps.js';

export interface ErasureCoordinatorParts extends ErasureStepParts {
  readonly table: ErasureTable;
  readonly steps: ErasureSteps;
  readonly clusterId: () => string;
  readonly exportedFiles: ExportedFiles;
  /** See `LeaderTerm.stopIfBroken`. */
  readonly stopIfBroken: (error: unknown) => void;
}

interface Hiding {
  /**
   * The indexes of the positions that are marked. A retry skips them, because a stream can hold only a limited number
   * of marks.
   */
  readonly marked: Set<number>;
  /** The LSN of each partition at which the marked records are hidden. */
  readonly lsns: Map<PartitionId, number>;
  problem?: string | undefined;
  running?: Promise<void> | undefined;
}

const marksAtOnce = 16;
/** The retries let the call outlast an election. */
const attempts = { max: 4, pauseMs: 500 };

export class ErasureCoordinator {
  readonly #parts: ErasureCoordinatorParts;
  readonly #ending = new AbortController();
  /** The erasures whose `begin` is still in progress. */
  readonly #attended = new Set<string>();
  readonly #hidings = new Map<string, Hiding>();
  #removal: Removal | undefined;

  constructor(parts: ErasureCoordinatorParts) {
    this.#parts = parts;
  }

  get absentNodes(): readonly NodeId[] {
    return this.#removal?.absent ?? [];
  }

  end(reason: LogboomError): void {
    this.#ending.abort(reason);
  }

  isHidden({ hiddenIn }: StoredErasure): boolean {
    return hiddenIn === this.#parts.clusterId();
  }

  /** Describes what an open erasure is waiting for. */
  waitsFor(erasure: StoredErasure): string {
    if (this.isHidden(erasure)) return this.#removal?.waitsFor ?? 'The removal is about to begin.';
    const problem = this.#hidings.get(erasure.id)?.problem;
    return problem === undefined ? 'Its records are being hidden.' : `Some records cannot be hidden yet: ${problem}`;
  }

  /**
   * Resolves when all of the erasure's records are hidden. A stored erasure continues even if its caller leaves.
   *
   * @param onStored is called before the first record is hidden
   * @throws LogboomError ERASURE_LIMIT_REACHED, ERASURE_INTERRUPTED, and the errors of `SystemTable.change`
   */
  async begin(erasure: StoredErasure, chunks: readonly Chunk[], onStored: () => Promise<void>): Promise<void> {
    const { table } = this.#parts;
    const { signal } = this.#ending;
    const { id } = erasure;
    this.#attended.add(id);
    try {
      await table.change(signal, ({ entries }) => {
        requireCapacity(entries, chunks.length);
        return { edits: new Map([[id, erasure]]), result: undefined };
      });
      await Promise.all([onStored(), this.#storeAndHide(erasure, chunks)]);
    } finally {
      this.#attended.delete(id);
    }
  }

  async round(): Promise<void> {
    const { signal } = this.#ending;
    const { entries } = await this.#parts.table.readApplied();
    const open = erasuresOf(entries).filter(isOpen);
    const unattended = open.filter((erasure) => !this.isHidden(erasure) && !this.#attended.has(erasure.id));
    for (const { id } of unattended) void this.#hide(id);
    const ids = open.filter((erasure) => this.isHidden(erasure)).map(({ id }) => id);
    // Hiding may be blocked by the limit on marks, and only a removal frees marks.
    const isHidingHeld = [...this.#hidings.values()].some(({ problem }) => problem !== undefined);
    if (ids.length === 0 && !isHidingHeld) return;
    // Newer erasures wait for the next removal, so that a steady flow of them cannot starve the older ones. They join
    // at once only while an absent node blocks all of them anyway.
    const current = this.#removal;
    const isOutrun = current?.awaitsOnlyAbsent === true && ids.some((id) => !current.ids.has(id));
    // Without a table, an erasure of all partitions would have none to wait for.
    if (this.#parts.cluster.nodes.partitions.length === 0) return;
    const removal =
      current === undefined || isOutrun
        ? new Removal(this.#parts, this.#parts.steps, ids, this.#partitionsOf(entries, open))
        : current;
    this.#removal = removal;
    if (!(await removal.round(signal))) return;
    try {
      for (const id of removal.ids) await this.#finish(id, removal);
      this.#removal = undefined;
    } catch (error) {
      this.#parts.stopIfBroken(error);
      removal.waitsFor = `The bytes are removed, but the result cannot be stored yet: ${problemOf(error)}`;
    }
  }

  /** A removal deletes older snapshots, so it leaves every other partition alone. */
  #partitionsOf(entries: Entries, erasures: readonly StoredErasure[]): PartitionId[] {
    const { cluster, services } = this.#parts;
    if (erasures.some(({ isNarrow }) => isNarrow !== true)) return cluster.nodes.partitions.map(({ id }) => id);
    const positions = erasures.flatMap((erasure) => positionsOf(entries, erasure));
    return [...new Set(positions.map(({ stream }) => services.router.partitionOf(stream)))];
  }

  async #storeAndHide(erasure: StoredErasure, chunks: readonly Chunk[]): Promise<void> {
    const { table, environment } = this.#parts;
    const { signal } = this.#ending;
    let problem: string | undefined;
    try {
      assert(
        chunks.length === erasure.chunks,
        () => `erasure ${erasure.id} has ${chunks.length} of ${erasure.chunks} chunks`,
      );
      for (const [index, key] of chunkKeys(erasure).entries()) {
        await table.change(signal, ({ entries }) => {
          // Another node may have led meanwhile.
          if (erasureOf(entries, erasure.id)?.isInterrupted) throw new Error('the coordinator has changed');
          return { edits: new Map([[key, chunks[index]]]), result: undefined };
        });
      }
      for (let attempt = 0; attempt < attempts.max && !signal.aborted; attempt++) {
        if (attempt > 0) await sleep(environment.clock, attempts.pauseMs, signal);
        await this.#hide(erasure.id);
        problem = this.#hidings.get(erasure.id)?.problem;
        if (problem === undefined) return;
      }
    } catch (error) {
      this.#parts.stopIfBroken(error);
      problem = problemOf(error);
    }
    const message = `Erasure ${erasure.id} has begun, but some matches may still be readable. Ask again. Cause: ${problem ?? problemOf(signal.reason)}`;
    throw outcomeUnknown(new LogboomError('ERASURE_INTERRUPTED', message, { facts: { erasure: erasure.id } }));
  }

  /** Makes one attempt to hide the records. If it fails, the erasure stays in `#hidings`, with the problem. */
  #hide(id: string): Promise<void> {
    const hiding = this.#hidings.get(id) ?? { marked: new Set<number>(), lsns: new Map<PartitionId, number>() };
    this.#hidings.set(id, hiding);
    hiding.running ??= this.#markAll(id, hiding).then(
      () => void this.#hidings.delete(id),
      (error: unknown) => {
        this.#parts.stopIfBroken(error);
        hiding.problem = problemOf(error);
        hiding.running = undefined;
      },
    );
    return hiding.running;
  }

  async #markAll(id: string, { marked, lsns }: Hiding): Promise<void> {
    const { table, steps, clusterId } = this.#parts;
    const { signal } = this.#ending;
    const { entries } = await table.read(signal);
    const erasure = erasureOf(entries, id);
    if (erasure === undefined || !isOpen(erasure) || this.isHidden(erasure)) return;
    const isInterrupted = chunkKeys(erasure).some((key) => !entries.has(key));
    // A partition that fails is not asked again in this attempt, and keeps no other from hiding its records.
    const failures = new Map<number, string>();
    const all = positionsOf(entries, erasure);
    await inParallel(all, { width: marksAtOnce, signal }, async (positions, lane, index) => {
      const partition = this.#parts.services.router.partitionOf(positions.stream);
      if (marked.has(index) || failures.has(partition)) return;
      const failure = await tryStep(this.#parts, lane, async (limited) => {
        const lsn = await steps.mark(positions, limited);
        lsns.set(partition, Math.max(lsn, lsns.get(partition) ?? 0));
      });
      if (failure === undefined) marked.add(index);
      else failures.set(partition, `${positions.stream}: ${failure}`);
    });
    for (const failure of failures.values()) throw new Error(failure);
    assert(marked.size === all.length, () => `erasure ${id} has marked ${marked.size} of ${all.length} positions`);
    // Followers must catch up, because they serve tails, stale reads and later pages. The wait has a timeout, so that a
    // slow follower cannot block the caller forever.
    const nodes = [this.#parts.node, ...this.#parts.cluster.nodes.known];
    const lags = await Promise.all(
      nodes.map((node) => tryStep(this.#parts, signal, (limited) => steps.catchUp(node.id, [...lsns], limited))),
    );
    const behind = nodes.filter((_, index) => lsns.size > 0 && lags[index] !== undefined).map((node) => node.id);
    await table.change(signal, (state) => {
      const newest = erasureOf(state.entries, id);
      const edits = new Map(newest && [[id, { ...newest, isInterrupted, behind, hiddenIn: clusterId() }]]);
      return { edits, result: undefined };
    });
  }

  async #finish(id: string, removal: Removal): Promise<void> {
    const { table, environment, exportedFiles } = this.#parts;
    const { signal } = this.#ending;
    const { entries } = await table.read(signal);
    const erasure = erasureOf(entries, id);
    if (erasure === undefined || !isOpen(erasure)) return;
    assert(
      erasure.hiddenIn !== undefined,
      () => `erasure ${id} finishes before its ${erasure.records} records are hidden`,
    );
    // By now, a file that was being written when the records were hidden is in the index.
    const matches = positionsOf(entries, erasure).filter(({ ranges }: ShardPositions) => ranges.length > 0);
    const exports = await exportedFiles(matches, limits.listedFilesMax, signal).catch((cause: unknown) => {
      // Others can write to the files of an export, so no failure to read them may stop the partition.
      throw new Error(problemOf(cause), { cause });
    });
    const remains = listed(removal.remainsOf(this.#partitionsOf(entries, [erasure])));
    await table.change(signal, (state) => {
      const finished = erasuresOf(state.entries)
        .filter((each) => !isOpen(each))
        .toSorted((a, b) => (b.finishedUnixMs ?? 0) - (a.finishedUnixMs ?? 0));
      const dropped = [...chunkKeys(erasure), ...finished.slice(limits.finishedMax - 1).map((each) => each.id)];
      const edits = new Map<string, ErasureTableValue | undefined>(dropped.map((key) => [key, undefined]));
      const result = { exports, remains: [...(erasure.remains ?? []), ...remains] };
      edits.set(id, { ...erasure, ...result, finishedUnixMs: Math.floor(environment.clock.wallMs()) });
      return { edits, result: undefined };
    });
    if (remains.length === 0) environment.logger.info('the bytes of an erasure are removed', { erasure: id });
    else environment.logger.warn('an erasure has ended, but its bytes may remain', { erasure: id, remains });
  }
}

function listed(sentences: readonly string[]): string[] {
  const all = sentences.filter((sentence) => sentence !== '').map((sentence) => sentence.slice(0, 1000));
  const more = all.length - limits.listedRemainsMax;
  if (more <= 0) return all;
  return [...all.slice(0, -more), `The records may also be in ${plural(more, 'further place')}.`];
}

function requireCapacity(entries: Entries, chunks: number): void {
  const open = erasuresOf(entries).filter(isOpen);
  const stored = open.reduce((sum, erasure) => sum + erasure.chunks, 0);
  if (open.length < limits.openMax && stored + chunks <= limits.chunksMax) return;
  throw limitReached(
    `There is no room beside the ${open.length} open erasures. \`logboom erase list\` shows what they wait for.`,
    limits.openMax,
  );
}
