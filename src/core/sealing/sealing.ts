/**
 * Sealing for all replicas of a node: the oldest batches of a stream move from the state store into immutable files.
 *
 * 1. The leader commits `begin-segment`, whose LSN names the file, and builds it (sealer.ts, seal.ts).
 * 2. The other replicas copy the file, and compare it with their own batches (keeper.ts).
 * 3. Once a quorum has it synced, the leader commits `seal-segment`, which takes the batches out of the state.
 * 4. Each replica deletes its own batches when that entry is persisted and it has the file (streams/retention/physical-deletion.ts).
 *
 * So every replica can at all times read every retained record from its own disk.
 */
import { Rounds } from '../../lib/async/rounds.js';
import { Semaphore } from '../../lib/async/semaphore.js';
import { InvariantViolation } from '../../lib/base/assert.js';
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { LogRate } from '../../lib/base/log-rate.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import { Keeper, type MissingSegment } from './keeper.js';
import { Scrub } from './scrub.js';
import { Sealer, type SealingBacklog } from './sealer.js';
import type { SealedReplica, SealingOptions, SealingParts } from './types.js';

export interface SealingStatus extends SealingBacklog {
  /** Why the leader cannot seal; empty if it can. */
  readonly problem: string;
  readonly missing: readonly MissingSegment[];
}

export interface NodeSealingParts {
  readonly environment: Environment;
  readonly options: SealingOptions;
  readonly featureLevel: () => number;
  /** On the file system of the segments. */
  readonly dataDirectory: string;
}

const fetchesMax = 4;
const logEveryMs = 60_000;

export class Sealing {
  readonly #parts: SealingParts;
  readonly #rounds: Rounds;
  /** By partition. */
  readonly #replicas = new Map<number, ReplicaSealing>();

  constructor(parts: NodeSealingParts) {
    const { environment, options } = parts;
    this.#parts = {
      ...parts,
      builds: new Semaphore(options.builds),
      fetches: new Semaphore(fetchesMax),
      requireRoom: (bytes) => requireRoom(parts, bytes),
    };
    this.#rounds = new Rounds(environment.clock, options.intervalMs, () => {
      for (const replica of this.#replicas.values()) replica.beginRounds();
    });
  }

  run(): void {
    this.#rounds.run('later');
  }

  stop(): Promise<void> {
    return this.#rounds.stop();
  }

  /** Answers what ends it. */
  add(replica: SealedReplica): () => Promise<void> {
    const sealing = new ReplicaSealing(this.#parts, replica);
    this.#replicas.set(replica.partitionId, sealing);
    return () => {
      if (this.#replicas.get(replica.partitionId) === sealing) this.#replicas.delete(replica.partitionId);
      return sealing.stop();
    };
  }

  statusOf(partitionId: number): SealingStatus | undefined {
    return this.#replicas.get(partitionId)?.status;
  }
}

async function requireRoom({ environment, options, dataDirectory }: NodeSealingParts, bytes: number): Promise<void> {
  const freeBytes = await environment.disk.freeBytes(dataDirectory);
  if (freeBytes >= bytes + options.reserveBytes) return;
  const needed = `a segment needs ${bytes} and leaves ${options.reserveBytes}`;
  throw new LogboomError(
    'DISK_FULL',
    `the disk has ${freeBytes} bytes free, and ${needed}; enlarge it, or shorten retention`,
  );
}

/** The tasks of one replica. Each has rounds of its own, so that one which waits holds up no other. */
class ReplicaSealing {
  readonly #parts: SealingParts;
  readonly #replica: SealedReplica;
  readonly #stopping = new AbortController();
  readonly #sealer: Sealer;
  readonly #keeper: Keeper;
  readonly #tasks: { readonly round: () => Promise<void>; underWay: Promise<void> | undefined }[];
  readonly #copies = new Set<Promise<void>>();
  readonly #unwatch: () => void;
  readonly #logRate = new LogRate(logEveryMs);

  constructor(nodeParts: SealingParts, replica: SealedReplica) {
    this.#parts = nodeParts;
    this.#replica = replica;
    const parts = { ...nodeParts, replica, signal: this.#stopping.signal };
    const [sealer, keeper, scrub] = [new Sealer(parts), new Keeper(parts), new Scrub(parts)];
    [this.#sealer, this.#keeper] = [sealer, keeper];
    const rounds = [() => sealer.round(), () => keeper.round(), () => scrub.step()];
    this.#tasks = rounds.map((round) => ({ round, underWay: undefined }));
    this.#unwatch = replica.watchLeadership(() => sealer.onLeadership());
    replica.segments.onCopy = (...request) => {
      const copy = keeper.copy(...request).finally(() => this.#copies.delete(copy));
      this.#copies.add(copy);
      return copy;
    };
  }

  get status(): SealingStatus {
    return { ...this.#sealer.backlog, problem: this.#sealer.problem, missing: this.#keeper.missing };
  }

  beginRounds(): void {
    for (const task of this.#tasks) {
      task.underWay ??= task
        .round()
        .catch((error: unknown) => this.#failed(error))
        .finally(() => (task.underWay = undefined));
    }
  }

  async stop(): Promise<void> {
    this.#replica.segments.onCopy = undefined;
    this.#unwatch();
    this.#stopping.abort(new LogboomError('SHUTTING_DOWN', 'the replica is stopping'));
    await Promise.allSettled([...this.#tasks.flatMap(({ underWay }) => underWay ?? []), ...this.#copies]);
    await this.#sealer.ended();
  }

  #failed(error: unknown): void {
    if (error instanceof InvariantViolation) return this.#replica.fail(error);
    // A store that is reopened, a stopped partition and lost leadership are told elsewhere.
    if (this.#stopping.signal.aborted || isLogboomError(error)) return;
    const { clock, logger } = this.#parts.environment;
    const heldBack = this.#logRate.take(clock.monotonicMs());
    if (heldBack === undefined) return;
    logger.warn('the care of sealed segments failed', { partition: this.#replica.partitionId, error, heldBack });
  }
}
