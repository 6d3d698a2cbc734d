/** Translates the start of a topic read into a start for each shard. */
import { readLimits, type Direction, type ReadStart } from '../../../core/streams/index.js';
import { inParallel } from '../../../lib/async/in-parallel.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import type { ReadShard, ShardPage, ShardPosition, ShardStart } from './shard-queue.js';
import { decodeTopicToken, type TokenScope } from './topic-token.js';

/** One call reads this many shards at a time. */
export const shardsAtOnce = 8;

export const shardIndexes = (count: number): number[] => Array.from({ length: count }, (_, shard) => shard);

/** A new shard is read from seq 0, so that records which retention deleted before the reader came are reported as a gap. */
export const startOfAddedShard: ShardStart = { type: 'seq', seq: 0 };

const at = (position: ShardPosition): ShardStart => ({ type: 'position', position });

export async function shardStarts(
  read: ReadShard,
  scope: TokenScope,
  shardCount: number,
  start: ReadStart,
): Promise<ShardStart[]> {
  if (start.type === 'token') {
    const starts = decodeTopicToken(scope, start.token).map(at);
    // A backward read skips shards that were added later, because their records are newer than its start.
    while (scope.direction === 'forward' && starts.length < shardCount) starts.push(startOfAddedShard);
    return starts;
  }
  if (start.type === 'last' && shardCount > 1) {
    return (await positionsOfNewest(read, shardCount, start.count, scope.direction)).map(at);
  }
  return shardIndexes(shardCount).map(() => start);
}

/** How often the search restarts because retention has deleted records meanwhile. */
const restartsMax = 3;
const probe = { direction: 'forward', limit: 1, maxBytes: readLimits.bytesDefault, isProbe: true } as const;

/**
 * Finds where the newest N records of a topic begin, without reading them: a selection from sorted sequences.
 *
 * With S shards and N records to go, look `step` ≤ ⌈N / S⌉ records back in each. Fewer than N records lie behind the
 * latest of those, so the `step` records of its shard belong to the N. That takes about S · log(N / S) reads of one
 * batch.
 *
 * Returns the positions from which the newest `count` records are read.
 */
async function positionsOfNewest(
  read: ReadShard,
  shardCount: number,
  count: number,
  direction: Direction,
): Promise<ShardPosition[]> {
  for (let restarts = 0; ; restarts++) {
    const shards = await inParallel(
      shardIndexes(shardCount),
      { width: shardsAtOnce },
      async (shard, signal) =>
        new Search(read, shard, await read(shard, { ...probe, signal, start: { type: 'last', count: 0 } })),
    );
    try {
      await select(shards, count);
      return shards.map((shard) => shard.position(direction));
    } catch (error) {
      if (!isLogboomError(error, 'RECORD_TRIMMED') || restarts === restartsMax) throw error;
    }
  }
}

async function select(shards: readonly Search[], count: number): Promise<void> {
  for (let left = count; left > 0;) {
    const open = shards.filter((shard) => shard.remaining > 0);
    if (open.length === 1 || open.reduce((sum, shard) => sum + shard.remaining, 0) <= left) {
      for (const shard of open) shard.take(left);
      return;
    }
    // A power of two stays the same for many iterations, in which only the shard that has moved is read again.
    const step = 2 ** Math.floor(Math.log2(Math.ceil(left / open.length)));
    const times = await inParallel(open, { width: shardsAtOnce }, (shard, signal) => shard.timeBack(step, signal));
    left -= open[times.lastIndexOf(Math.max(...times))]?.take(step) ?? left;
  }
}

class Search {
  readonly #read: ReadShard;
  readonly #shard: number;
  readonly #end: ShardPage;
  /** The oldest record that is known to be among the newest. */
  #seq: number;
  /** The batch that was read last. */
  #known = { from: 0, to: 0, timeMs: 0 };

  constructor(read: ReadShard, shard: number, end: ShardPage) {
    this.#read = read;
    this.#shard = shard;
    this.#end = end;
    this.#seq = end.nextSeq;
  }

  get remaining(): number {
    return this.#seq - this.#end.firstSeq;
  }

  /** Returns how many records were taken. */
  take(count: number): number {
    const taken = Math.min(count, this.remaining);
    this.#seq -= taken;
    return taken;
  }

  async timeBack(count: number, signal: AbortSignal): Promise<number> {
    const seq = this.#seq - Math.min(count, this.remaining);
    if (seq < this.#known.from || seq >= this.#known.to) {
      const position = { epoch: this.#end.start.epoch, seq, boundSeq: 0 };
      const [slice] = (await this.#read(this.#shard, { ...probe, signal, start: { type: 'position', position } }))
        .batches;
      // A replica that lags has nothing there yet: the record is later than all that it has.
      if (slice === undefined) return Number.POSITIVE_INFINITY;
      const { firstSeq, batch, appendTimeUnixMs } = slice;
      this.#known = { from: firstSeq, to: firstSeq + (batch?.recordCount ?? 0), timeMs: appendTimeUnixMs };
    }
    return this.#known.timeMs;
  }

  position(direction: Direction): ShardPosition {
    const { start, nextSeq } = this.#end;
    const { epoch } = start;
    return direction === 'forward'
      ? { epoch, seq: this.#seq, boundSeq: 0 }
      : { epoch, seq: nextSeq, boundSeq: this.#seq };
  }
}
