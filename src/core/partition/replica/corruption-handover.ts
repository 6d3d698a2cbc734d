/**
 * A leader with a corrupt value cannot serve it, seal its stream or take a snapshot. It hands over, and its node then has it
 * rebuilt from the others. Until then it goes on serving, because most of its state is intact.
 *
 * A rebuild takes the replica out of the group, so the others must be a quorum without it. The leader's view of a quiesced
 * group may be old. So it appends an empty entry, and hands over only when the others have stored that.
 */
import { isLogboomError } from '../../../lib/base/errors.js';
import type { Lsn } from '../../../lib/base/ids.js';
import type { StateMachine } from '../../../lib/base/state-machine.js';
import { isQuorum } from '../../raft/index.js';
import { chooseSuccessor, otherVoters, unfitnessOf } from '../consensus/successors.js';
import type { ReplicaComponents } from './replica-components.js';

/** For this long, the others' having stored the entry proves that they run. */
const proofMs = 10_000;
const transferMs = 5000;

export class CorruptionHandover<Result, Machine extends StateMachine<Result>> {
  readonly #components: ReplicaComponents<Result, Machine>;
  #probe: { readonly lsn: Lsn; readonly untilMs: number; isHandedOver: boolean } | undefined;

  constructor(components: ReplicaComponents<Result, Machine>) {
    this.#components = components;
  }

  /** Call it about once a second. Returns true while the replica, having handed over, may be rebuilt. */
  async step(): Promise<boolean> {
    const { parts, group, processor } = this.#components;
    if (parts.environment.clock.monotonicMs() > (this.#probe?.untilMs ?? Infinity)) this.#probe = undefined;
    if (group.leadership.role !== 'leader') return this.#probe?.isHandedOver === true;
    const corruption = await processor.lastStore.findCorruption();
    if (corruption === undefined) return false;
    try {
      return await this.#handOver(corruption);
    } catch (error) {
      if (!isLogboomError(error)) throw error;
      return false;
    }
  }

  async #handOver(corruption: string): Promise<boolean> {
    const { parts, group, proposals, partitionId } = this.#components;
    const { clock, logger } = parts.environment;
    const status = group.raftStatus;
    const probe = this.#probe;
    const hasProbe = (id: number): boolean =>
      status.progress.some(({ replica, match }) => replica === id && match >= (probe?.lsn ?? 0));
    const able = otherVoters(status).filter((id) => unfitnessOf(status, id) === undefined && hasProbe(id));
    const successor = chooseSuccessor(status, partitionId);
    if (successor === undefined || !isQuorum(status.confState, (id) => able.includes(id))) return false;
    if (probe === undefined) {
      const { lsn } = proposals.proposeOwn(new Uint8Array(0));
      this.#probe = { lsn, untilMs: clock.monotonicMs() + proofMs, isHandedOver: false };
      return false;
    }
    logger.warn('stepping down as leader, because the state store is corrupt', { problem: corruption, to: successor });
    await group.handOver(successor, { timeoutMs: transferMs });
    probe.isHandedOver = true;
    return true;
  }
}
