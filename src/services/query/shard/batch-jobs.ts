/** The jobs of a search pass that load batches and have workers scan them, for the records that no usable segment covers. */
import { isUnreadable } from '../../../core/streams/index.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { orAborted } from '../../../lib/async/abort.js';
import { mib } from '../../../lib/base/units.js';
import type { QueryBatch, SeqRange } from '../common/records.js';
import type { ShardMember } from '../common/shard-search.js';
import { overlap, overlaps, rangeOfBatches, recordsIn, shifted } from '../common/spans.js';
import { packBatches } from '../scan/packing.js';
import { batchesPart, type BatchesPart } from './parts.js';
import { scanTask } from './pool-tasks.js';
import { loadFirstBatches } from './shard-walk.js';
import { shardAt } from '../common/joint-seqs.js';
import type { MemberWalks } from './member-walks.js';
import { taskMs, type PassContext } from './pass-context.js';
import type { PendingParts } from './pending-parts.js';
import type { ResultBuilder } from './result-builder.js';

/** The uncompressed bytes per task. Within these bounds a task is sized to take `taskMs`. */
const taskBytes = { min: mib / 16, first: 2 * mib, max: 16 * mib };

interface TopicBatch extends QueryBatch {
  readonly topic: string;
}

export class BatchJobs {
  /** The number of jobs that have scanned all their batches. */
  finished = 0;
  readonly #context: PassContext;
  readonly #walks: MemberWalks;
  readonly #result: ResultBuilder;
  readonly #pending: PendingParts;
  #taskBytes = taskBytes.first;

  constructor(context: PassContext, walks: MemberWalks, result: ResultBuilder, pending: PendingParts) {
    this.#context = context;
    this.#walks = walks;
    this.#result = result;
    this.#pending = pending;
  }

  /**
   * Scans the first batches of the part, and returns its rest to the frontier.
   *
   * @param onLoaded is called before the scan, so that another job can load the rest meanwhile
   */
  async scan(part: BatchesPart, isRemote: boolean, onLoaded: () => void): Promise<void> {
    const walk = this.#walks.walkOf(part);
    const { start, topic } = walk;
    const lost = walk.shard.lostIn(shifted(part, -start));
    if (lost !== undefined) return this.#result.addLost(this.#pending.cutOut(part, shifted(lost, start)));
    let batches: TopicBatch[];
    try {
      if (isRemote) this.#context.caller.onRemote?.();
      batches = (await loadFirstBatches(walk, shifted(part, -start))).map((batch) => jointBatch(batch, start, topic));
    } catch (error) {
      return this.#skipFailedLoad(part, error);
    }
    this.#result.stats.blocksScanned += part.blockCount;
    const loaded = overlap(part, rangeOfBatches(batches));
    this.#pending.frontier.add([batchesPart({ fromSeq: loaded.toSeq, toSeq: part.toSeq }, { ...part, blockCount: 0 })]);
    onLoaded();
    await this.#scanAll(batches, part);
  }

  /** A part that cannot be loaded with the others is left to `scan`. */
  async scanShort(parts: readonly BatchesPart[]): Promise<void> {
    const { members, joint } = this.#context.shards;
    const ranges = parts.map(({ fromSeq, toSeq }) => {
      const at = shardAt(joint, fromSeq);
      const { start, topic } = members[at] as ShardMember;
      return { at, start, topic, fromSeq: fromSeq - start, toSeq: toSeq - start };
    });
    const loaded = await orAborted(this.#context.shards.loadShort(ranges), this.#context.signal);
    this.#pending.frontier.add(parts.filter((_, at) => loaded[at] === undefined));
    const batches = ranges.flatMap(
      ({ start, topic }, at) => loaded[at]?.map((batch) => jointBatch(batch, start, topic)) ?? [],
    );
    await this.#scanAll(
      batches.sort((a, b) => a.appendTimeMs - b.appendTimeMs),
      { fromSeq: 0, toSeq: Number.MAX_SAFE_INTEGER },
    );
  }

  async #scanAll(batches: TopicBatch[], { fromSeq, toSeq }: SeqRange): Promise<void> {
    const { search } = this.#context.taskInput;
    const isBackward = search.type === 'hits' && search.direction === 'backward';
    while (batches.length > 0)
      await this.#scanBatches(takeBatches(batches, this.#taskBytes, isBackward), { fromSeq, toSeq });
    this.finished += 1;
  }

  /**
   * Continues without the records that could not be loaded.
   *
   * @throws the load's error, unless it affects only some records
   */
  #skipFailedLoad(part: BatchesPart, error: unknown): void {
    if (isUnreadable(error)) {
      const { shard, start } = this.#walks.walkOf(part);
      const sealed = shard.rangeOfSealed(Number(error.facts['segment']));
      const lost = sealed && shifted(sealed, start);
      if (lost === undefined || !overlaps(lost, part)) throw error;
      return this.#pending.failWithin(part, overlap(lost, part), error);
    }
    if (!isLogboomError(error, 'RECORD_TRIMMED')) throw error;
    const rest = batchesPart(this.#result.retained(part), part);
    if (rest.fromSeq === part.fromSeq) throw error;
    if (recordsIn(rest) === 0) this.#result.stats.blocksSkipped += part.blockCount;
    this.#pending.frontier.add([rest]);
  }

  async #scanBatches(batches: readonly TopicBatch[], range: SeqRange): Promise<void> {
    const topics = this.#context.taskInput.joint && batches.map(({ topic }) => topic);
    const packed = packBatches(batches);
    const { hits, restFromSeqs, partial, elapsedMs } = await this.#context.workers.run(
      scanTask,
      { ...this.#context.taskInput, batches: packed, topics, range, bound: this.#result.bound },
      [packed.headers.buffer, packed.payloads.buffer],
      this.#context.signal,
    );
    this.#result.addHits({ hits, restFromSeqs });
    const bytes = batches.reduce((sum, batch) => sum + batch.uncompressedBytes, 0);
    const records = batches.reduce((sum, batch) => sum + recordsIn(overlap(range, rangeOfBatches([batch]))), 0);
    const stats = this.#result.stats;
    stats.bytesScanned += bytes;
    stats.recordsScanned += records;
    stats.recordsDone += records;
    stats.recordsUnindexed += records;
    // A small, quick task is ignored, because its speed does not predict that of a large one.
    if (elapsedMs > taskMs || 2 * bytes > this.#taskBytes) {
      const fitting = (bytes * taskMs) / Math.max(1, elapsedMs);
      this.#taskBytes = Math.max(taskBytes.min, Math.min(taskBytes.max, (this.#taskBytes + fitting) / 2));
    }
    await this.#result.partials.add((batches[0] as TopicBatch).firstSeq, partial);
  }
}

function jointBatch(batch: QueryBatch, start: number, topic: string): TopicBatch {
  const { firstSeq, recordCount, appendTimeMs, codec, uncompressedBytes, payload } = batch;
  return { firstSeq: start + firstSeq, recordCount, appendTimeMs, codec, uncompressedBytes, payload, topic };
}

/** Removes batches from one end until their uncompressed size reaches `bytesMax`, and returns them. */
function takeBatches(batches: TopicBatch[], bytesMax: number, fromEnd: boolean): TopicBatch[] {
  let count = 0;
  for (let bytes = 0; count < batches.length && bytes < bytesMax; count++) {
    bytes += batches.at(fromEnd ? -1 - count : count)?.uncompressedBytes ?? 0;
  }
  return batches.splice(fromEnd ? -count : 0, count);
}
