/**
 * Holds the work that a service does while its node leads a system stream. Each Raft term gets a new `Work`: another node may have
 * led in between, so nothing in memory may outlive a term. So does each epoch of the stream, which voids what was granted in the last.
 */
import { InvariantViolation } from '../../lib/base/assert.js';
import { isLogboomError, type LogboomError } from '../../lib/base/errors.js';
import type { PartitionId } from '../../lib/base/ids.js';
import type { SystemStream } from '../../lib/base/shards.js';
import { shuttingDown } from './common/admission.js';
import type { NodeServiceParts } from './node-service.js';

interface TermOptions<Work> {
  readonly begin: () => Work;
  /** Runs after the work of a term has ended. */
  readonly onEnded?: () => void;
  /** If set, the work continues on a draining node for as long as that node leads. */
  readonly outlastsDrain?: boolean;
}

export class LeaderTerm<Work extends { end(reason: LogboomError): void }> {
  readonly #stream: SystemStream;
  readonly #parts: NodeServiceParts;
  readonly #options: TermOptions<Work>;
  /** Its epoch is undefined until the stream has been seen. */
  #active: { readonly work: Work; readonly unwatch: () => void; epoch?: number | undefined } | undefined;
  #isStopped = false;

  constructor(stream: SystemStream, parts: NodeServiceParts, options: TermOptions<Work>) {
    this.#stream = stream;
    this.#parts = parts;
    this.#options = options;
  }

  get partitionId(): PartitionId {
    return this.#parts.services.router.partitionOf(this.#stream);
  }

  /** Whether this node believes that it leads. Unlike `current`, this begins no work. */
  get isLeader(): boolean {
    return this.#parts.cluster.leaders.routeOf(this.partitionId)?.type === 'local';
  }

  /** Returns the work of this term, or undefined unless this node leads. The first call in a term begins the work. */
  current(): Work | undefined {
    if (this.#isStopped || this.#isDrained || !this.isLeader) {
      this.#end();
      return undefined;
    }
    const before = this.#active?.epoch;
    const epoch = this.#epoch ?? before;
    if (before !== undefined && epoch !== before) this.#end();
    if (this.#active === undefined) {
      const replica = this.#parts.services.router.replica(this.partitionId);
      const { term } = replica.status;
      const unwatch = replica.watchLeadership(() => {
        if (!replica.isLeader || replica.status.term !== term) this.#end();
      });
      this.#active = { work: this.#options.begin(), unwatch };
    }
    this.#active.epoch = epoch;
    return this.#active.work;
  }

  /** @throws LogboomError NOT_LEADER, SHUTTING_DOWN */
  require(): Work {
    const work = this.current();
    if (work !== undefined) return work;
    throw this.#isDrained ? shuttingDown() : this.notLeader();
  }

  notLeader(): LogboomError {
    return this.#parts.cluster.leaders.notLeader(this.partitionId);
  }

  /**
   * Stops this node's replica of the stream, and with it the term, if `error` is a broken invariant. Every `catch` that leads to a
   * retry must call this first, or a bug would pass for an operating error.
   */
  stopIfBroken(error: unknown): void {
    if (!(error instanceof InvariantViolation)) return;
    const { services, environment } = this.#parts;
    if (services.hasReplica(this.partitionId)) services.router.replica(this.partitionId).fail(error);
    else environment.logger.error(`an assertion of ${this.#stream} failed`, { error });
    this.#end();
  }

  stop(): void {
    this.#isStopped = true;
    this.#end();
  }

  get #isDrained(): boolean {
    return this.#parts.drain.aborted && this.#options.outlastsDrain !== true;
  }

  /** The epoch is undefined while there is no stream, or the replica cannot be read. */
  get #epoch(): number | undefined {
    try {
      return this.#parts.services.router.replica(this.partitionId).machine.streamByName(this.#stream)?.epoch;
    } catch (error) {
      if (isLogboomError(error)) return undefined;
      throw error;
    }
  }

  #end(): void {
    const active = this.#active;
    if (active === undefined) return;
    this.#active = undefined;
    active.unwatch();
    active.work.end(this.notLeader());
    this.#options.onEnded?.();
  }
}
