/**
 * The shares that one scan gives to other replicas. A share's answer is taken whole or not at all, and a share is cancelled
 * before its records are read elsewhere. So no record counts twice, and no error of a peer reaches the caller.
 */
import { linkAbort, orAborted } from '../../../lib/async/abort.js';
import { InvariantViolation } from '../../../lib/base/assert.js';
import type { NodeId, PartitionId } from '../../../lib/base/ids.js';
import type { RemoteNode } from '../../../server/cluster/index.js';
import type { Peers, ShareOutcome } from './peers.js';

/** How fast a scan has been so far. */
export interface Pace {
  readonly ms: number;
  readonly recordsDone: number;
  /** The records that are neither done nor in a share. */
  readonly recordsLeft: number;
}

export interface Share<Answer> {
  /** Resolves with undefined if the records must be read elsewhere. */
  readonly answer: Promise<Answer | undefined>;
  /** Says that the scan has nothing else to do. From the first call on, the share has a limited time. */
  awaitedAt(pace: Pace): void;
  /** Cancels the share, unless it has ended. */
  drop(): void;
}

const msPerRecordOf = ({ ms, recordsDone }: Pace): number => ms / Math.max(1, recordsDone);

export class Shares {
  readonly #peers: Peers;
  readonly #signal: AbortSignal;
  /** The peers of each shard, by its partition and id. */
  readonly #known = new Map<string, readonly RemoteNode[]>();
  /** A node that has failed a share gets no further one from this scan. */
  readonly #failed = new Set<NodeId>();

  constructor(peers: Peers, signal: AbortSignal) {
    this.#peers = peers;
    this.#signal = signal;
  }

  isLarge(pace: Pace): boolean {
    const { largeMs } = this.#peers.rule;
    return pace.ms >= largeMs && pace.recordsDone > 0 && msPerRecordOf(pace) * pace.recordsLeft >= largeMs;
  }

  peersOf(partition: PartitionId, streamId: number): RemoteNode[] {
    const key = `${partition} ${streamId}`;
    const known = this.#known.get(key) ?? this.#peers.of(partition, streamId);
    this.#known.set(key, known);
    return known.filter(({ nodeId }) => !this.#failed.has(nodeId));
  }

  /**
   * Returns how many records each of the readers gets. A share takes no longer than the scan has so far, which bounds the
   * waste if a page turns out to be full without it.
   */
  recordsFor(pace: Pace, readers: number): number {
    const ms = Math.min(pace.ms, this.#peers.rule.shareMsMax);
    return Math.min(pace.recordsLeft / readers, pace.ms === 0 ? Infinity : ms / msPerRecordOf(pace));
  }

  /** @param ask returns undefined for an answer that does not stand for exactly the share's records */
  give<Answer>(
    { nodeId }: RemoteNode,
    records: number,
    ask: (signal: AbortSignal) => Promise<Answer | undefined>,
  ): Share<Answer> {
    const { clock, rule } = this.#peers;
    const stop = new AbortController();
    const unlink = linkAbort(stop, this.#signal);
    let outcome: ShareOutcome | undefined;
    let timer: { cancel(): void } | undefined;
    const end = (how: ShareOutcome): void => {
      if (outcome !== undefined) return;
      outcome = this.#signal.aborted ? 'unneeded' : how;
      if (outcome === 'failed' || outcome === 'late') this.#failed.add(nodeId);
      this.#peers.note(nodeId, outcome);
      timer?.cancel();
      unlink();
      if (outcome !== 'done') stop.abort();
    };
    const settle = async (): Promise<Answer | undefined> => {
      try {
        const answer = await orAborted(ask(stop.signal), stop.signal);
        if (answer !== undefined) end('done');
        return answer;
      } catch (error) {
        if (error instanceof InvariantViolation) throw error;
        return undefined;
      } finally {
        end('failed');
      }
    };
    return {
      answer: settle(),
      awaitedAt(pace) {
        if (outcome !== undefined) return;
        timer ??= clock.setTimer(rule.graceMs + Math.ceil(records * msPerRecordOf(pace)), () => end('late'));
      },
      drop: () => end('unneeded'),
    };
  }
}
