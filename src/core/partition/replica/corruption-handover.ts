/**
 * A leader with a corrupt value cannot serve it, seal its stream or take a snapshot. It hands over, and its node then has it
 * rebuilt from the others. Until then it goes on serving, because most of its state is intact.
 *
 * A rebuild takes the replica out of the group, so the others must be a quorum without it. The leader's view of a quiesced
 * group may be old. So it appends an empty entry, and hands over only when the others have stored that. Its successor must
 * also have verified all its data, so that nothing is deleted of which this replica has the last copy.
 */
import { isLogboomError } from '../../../lib/base/errors.js';
import type { Lsn } from '../../../lib/base/ids.js';
import type { StateMachine } from '../../../lib/base/state-machine.js';
import { isQuorum } from '../../raft/index.js';
import { otherVoters, unfitnessOf } from '../consensus/successors.js';
import { IntactPeer } from './intact-peer.js';
import type { ReplicaComponents } from './replica-components.js';

/** A follower that has stored the empty entry counts as running for this long after its proposal. */
const proofMs = 10_000;
const transferMs = 5000;

export class CorruptionHandover<Result, Machine extends StateMachine<Result>> {
  readonly #components: ReplicaComponents<Result, Machine>;
  readonly #intactPeer: IntactPeer;
  #probe: { readonly lsn: Lsn; readonly untilMs: number; isHandedOver: boolean } | undefined;

  constructor(components: ReplicaComponents<Result, Machine>) {
    this.#components = components;
    const { parts, partitionId } = components;
    this.#intactPeer = new IntactPeer({ environment: parts.environment, partitionId, ask: parts.host.ask });
  }

  /** Call it about once a second. Returns true while the replica, having handed over, may be rebuilt. */
  async step(): Promise<boolean> {
    const { parts, group, processor } = this.#components;
    if (parts.environment.clock.monotonicMs() > (this.#probe?.untilMs ?? Infinity)) this.#probe = undefined;
    const corruption = group.leadership.role === 'leader' ? await processor.lastStore.findCorruption() : undefined;
    if (corruption === undefined) {
      this.cancel();
      return group.leadership.role !== 'leader' && this.#probe?.isHandedOver === true;
    }
    try {
      return await this.#handOver(corruption);
    } catch (error) {
      if (!isLogboomError(error)) throw error;
      return false;
    }
  }

  /** Ends the verification that another replica runs for this one. */
  cancel(): void {
    this.#intactPeer.cancel();
  }

  async #handOver(corruption: string): Promise<boolean> {
    const { parts, group, proposals, watermarks, observer } = this.#components;
    const { clock, logger } = parts.environment;
    const status = group.raftStatus;
    const probe = this.#probe;
    const hasProbe = (id: number): boolean =>
      status.progress.some(({ replica, match }) => replica === id && match >= (probe?.lsn ?? 0));
    const able = otherVoters(status).filter((id) => unfitnessOf(status, id) === undefined && hasProbe(id));
    if (!isQuorum(status.confState, (id) => able.includes(id))) return false;
    const successor = this.#intactPeer.among(able, watermarks.applied);
    if (successor === undefined) return false;
    if (probe === undefined) {
      const { lsn } = proposals.proposeOwn(new Uint8Array(0));
      this.#probe = { lsn, untilMs: clock.monotonicMs() + proofMs, isHandedOver: false };
      return false;
    }
    logger.warn('stepping down as leader, because the state store is corrupt', { problem: corruption, to: successor });
    await group.handOver(successor, { timeoutMs: transferMs });
    probe.isHandedOver = true;
    observer?.onCorruptHandover(successor);
    return true;
  }
}
