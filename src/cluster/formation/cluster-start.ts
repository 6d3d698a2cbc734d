/** The first entry of the metadata: nodes, partitions and where their replicas are. */
import { isLogboomError } from '../../base/errors.js';
import { asPartitionId } from '../../base/ids.js';
import { sleep } from '../../base/ports/clock.js';
import { encodeCommand, expectApplied, initialPlacement, initialSlotPattern } from '../../metadata/index.js';
import { metadataPartition } from '../common/replicas.js';
import type { Environment } from '../../base/ports/environment.js';
import type { InitializeClusterCommand, NodeDescription } from '../../metadata/index.js';
import type { MetadataReplica } from '../common/replicas.js';
import type { FormationRecord } from '../common/formation-record.js';
import type { FormationState } from './formation-verdict.js';

const tryAgainMs = 100;
const waitingLogMs = 5000;
const neverBegan =
  'This cluster never started, and nothing was appended to it: stop all of its nodes, and give them empty data ' +
  'directories. If it was restored from snapshots, run `logboom snapshot restore` again on every node, on the ' +
  'first without --join';

export interface ClusterStartParts {
  readonly environment: Pick<Environment, 'clock' | 'logger'>;
  readonly record: FormationRecord;
  readonly replica: MetadataReplica;
  /** Whether a table is known, from whomever. */
  readonly isKnown: () => boolean;
  /** Whether it is certain that there never was one: this node leads, and has applied all that its group ever committed. */
  readonly isEmpty: () => boolean;
  /** The members but this one. */
  readonly others: readonly NodeDescription[];
  /** Rejects when the node does not answer. */
  readonly ask: (node: NodeDescription) => Promise<FormationState>;
  readonly signal: AbortSignal;
}

interface MissingMember {
  /** Its disk was lost: it has forgotten the record, and is another node now. */
  readonly isNew: boolean;
  readonly because: string;
}

/**
 * Resolves when the metadata is initialized, by whichever member leads the metadata group.
 *
 * The leader first waits until every member reports the formation record. Until then there are no partitions, so no
 * append can be acknowledged. A member that lacks the record afterwards must have been wiped, which the other members'
 * copies reveal. The command is idempotent, so any number of leaders may propose it.
 */
export async function initializeMetadata(parts: ClusterStartParts): Promise<void> {
  const { environment, record, replica, isKnown, isEmpty, signal } = parts;
  const { clock, logger } = environment;
  const command = encodeCommand(initialCommand(record), { timeMs: clock.wallMs() });
  let loggedMs = clock.monotonicMs();
  while (!signal.aborted) {
    try {
      if (isKnown()) return;
      // Without a leader nobody else would say who is missing.
      const isDue = clock.monotonicMs() - loggedMs >= waitingLogMs;
      const missing = replica.isLeader || isDue ? await missingMembers(parts) : undefined;
      if (isDue) loggedMs = clock.monotonicMs();
      if (isDue && missing?.[0] !== undefined && !isKnown()) {
        logger.warn('cluster metadata not available yet', { because: explain(missing, isEmpty()) });
      }
      if (missing?.length === 0 && replica.isLeader) expectApplied((await replica.propose(command)).result);
    } catch (error) {
      // Another leader, a full queue, a store that is reopened: what passes by itself.
      if (!isLogboomError(error) || !error.retryable) throw error;
      logger.debug('cluster metadata not initialized yet', { error });
    }
    await sleep(clock, tryAgainMs, signal);
  }
}

/** The members that do not show the record, each with what it says instead. */
async function missingMembers({ record, others, ask }: ClusterStartParts): Promise<readonly MissingMember[]> {
  const answers = await Promise.all(
    others.map(async (node): Promise<MissingMember | undefined> => {
      const name = `node ${node.id} (${node.linkAddress})`;
      const state = await ask(node).catch(() => undefined);
      if (state?.record?.clusterId === record.clusterId) return undefined;
      if (state === undefined) return { isNew: false, because: `${name} does not answer` };
      if (state.record !== undefined) return { isNew: false, because: `${name} belongs to another cluster` };
      const isNew = state.self.incarnation !== node.incarnation;
      const problem = isNew ? 'has a different data directory than when the cluster was formed' : 'has not joined yet';
      return { isNew, because: `${name} ${problem}` };
    }),
  );
  return answers.filter((answer) => answer !== undefined);
}

function explain(missing: readonly MissingMember[], isEmpty: boolean): string {
  const because = missing.map((member) => member.because).join('; ');
  // What it was formed of cannot be had any more, and nobody can be let in by a cluster without metadata.
  const isLost = isEmpty && missing.some(({ isNew }) => isNew);
  return isLost ? `${because}. ${neverBegan}` : because;
}

/** The same for every member: nothing but the record goes into it. */
export function initialCommand(record: FormationRecord): InitializeClusterCommand {
  const { clusterId, partitionCount, replicationFactor, members } = record;
  const slotPattern = initialSlotPattern(partitionCount);
  const placement = initialPlacement(members, slotPattern, replicationFactor);
  const replicasOn = (nodes: readonly number[]): { replicaId: number; nodeId: number }[] =>
    nodes.map((nodeId, index) => ({ replicaId: index + 1, nodeId }));
  return {
    type: 'initialize-cluster',
    clusterId,
    featureLevel: Math.min(...members.map(({ featureLevel }) => featureLevel)),
    replicationFactor,
    slotPattern,
    nodes: members,
    partitions: [
      { id: metadataPartition, replicas: replicasOn(members.map(({ id }) => id)) },
      ...slotPattern.map((id) => ({ id, replicas: replicasOn(placement.get(asPartitionId(id)) ?? []) })),
    ],
  };
}
