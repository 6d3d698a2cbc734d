/** Gathers the causes for which this node is unfit to lead, and logs their changes. */
import type { NodeId } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { LocalReplicas } from '../common/replicas.js';
import { describeCauses, diskFull, otherZone, stopping, type UnfitCause } from './fitness.js';
import { unsteadiness } from './peer-outages.js';
import { Probation } from './probation.js';

export interface NodeFitnessParts {
  readonly environment: Pick<Environment, 'clock' | 'logger'>;
  readonly nodeId: NodeId;
  readonly replicas: Pick<LocalReplicas, 'all' | 'isShortOfSpace'>;
  /** Says how this node's clock disagrees with the majority, if it does. */
  readonly clockProblem?: () => string | undefined;
  /** Returns what each peer says of this node's outages. */
  readonly complaints: () => readonly (string | undefined)[];
  readonly isConnected: (peer: NodeId) => boolean;
  readonly leaderZoneNodes: () => ReadonlySet<NodeId>;
  readonly onChange: () => void;
}

export class NodeFitness {
  readonly #parts: NodeFitnessParts;
  readonly #probation = new Probation();
  #causes: readonly UnfitCause[] = [];
  #foundWithPeers: readonly UnfitCause[] = [];
  #damage: readonly UnfitCause[] = [];
  #isStopping = false;

  constructor(parts: NodeFitnessParts) {
    this.#parts = parts;
  }

  /** The list is empty for a fit node. */
  get causes(): readonly UnfitCause[] {
    return this.#causes;
  }

  noteStopping(): void {
    this.#isStopping = true;
    this.review();
  }

  notePeerChecks(causes: readonly UnfitCause[]): void {
    this.#foundWithPeers = causes;
    this.review();
  }

  async lookForDamage(): Promise<void> {
    const damage: UnfitCause[] = [];
    for (const replica of this.#parts.replicas.all) {
      if ((await replica.findCorruption()) === undefined) continue;
      const { partitionId } = replica;
      damage.push({ code: 'DAMAGE', message: `its replica of partition ${partitionId} is corrupt`, partitionId });
    }
    this.#damage = damage;
  }

  /** Call it when an input may have changed. */
  review(): void {
    const { environment, onChange } = this.#parts;
    const before = this.#causes;
    const causes = this.#gather();
    this.#causes = causes;
    if (keyOf(causes) === keyOf(before)) return;
    if (causes.length === 0) environment.logger.info('this node is fit to lead again');
    else if (causes.every((cause) => cause === otherZone))
      environment.logger.info('this node is outside the leader zones');
    else if (!this.#isStopping) environment.logger.warn('this node is unfit to lead', { why: describeCauses(causes) });
    onChange();
  }

  #gather(): UnfitCause[] {
    const { environment, nodeId, replicas, clockProblem, complaints, isConnected, leaderZoneNodes } = this.#parts;
    const message = clockProblem?.();
    const clock: UnfitCause[] = message === undefined ? [] : [{ code: 'CLOCK', message }];
    const leading = leaderZoneNodes();
    const isOutside = leading.size > 0 && !leading.has(nodeId);
    // The only running node in the leader zones is meant to lead, however far away the others are.
    const isChosen = leading.has(nodeId) && ![...leading].some((id) => id !== nodeId && isConnected(id));
    const mayBeFar = isOutside || isChosen;
    if (mayBeFar) this.#probation.forget('SLOW_LINK');
    const foundWithPeers = this.#foundWithPeers.filter(({ code }) => !mayBeFar || code !== 'SLOW_LINK');
    const wasUnsteady = this.#causes.some(({ code }) => code === 'UNSTEADY');
    return [
      ...(this.#isStopping ? [stopping] : []),
      ...(replicas.isShortOfSpace ? [diskFull] : []),
      ...this.#probation.apply([...clock, ...foundWithPeers], environment.clock.monotonicMs()),
      ...unsteadiness(complaints(), wasUnsteady),
      ...(isOutside ? [otherZone] : []),
      ...this.#damage,
    ];
  }
}

/** The figures in a message change all the time, and are no news. */
const keyOf = (causes: readonly UnfitCause[]): string =>
  causes.map(({ code, partitionId }) => `${code} ${partitionId}`).join();
