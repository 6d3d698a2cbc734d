/** The first entry of the metadata: nodes, partitions and where their replicas are. */
import { isLogboomError } from '../../../lib/base/errors.js';
import { asPartitionId } from '../../../lib/base/ids.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import { encodeCommand, expectApplied, initialPlacement, initialSlotPattern } from '../../../core/metadata/index.js';
import { metadataPartition, type MetadataReplica } from '../common/replicas.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { InitializeClusterCommand, NodeDescription } from '../../../core/metadata/index.js';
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
  /** Whether this node has a table, from any source. */
  readonly isKnown: () => boolean;
  /**
   * Whether the metadata was certainly never initialized: this node leads, has applied every commit, and has no table.
   */
  readonly isEmpty: () => boolean;
  /** The other initial members. */
  readonly others: readonly NodeDescription[];
  /** Rejects when the node does not respond. */
  readonly ask: (node: NodeDescription) => Promise<FormationState>;
  readonly signal: AbortSignal;
}

interface MissingMember {
  /** The member lost its disk: it no longer has the record, and has a new incarnation. */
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
      // Non-leaders also check periodically. Otherwise no node would log the missing members while there is no leader.
      const isDue = clock.monotonicMs() - loggedMs >= waitingLogMs;
      const missing = replica.isLeader || isDue ? await missingMembers(parts) : undefined;
      if (isDue) loggedMs = clock.monotonicMs();
      if (isDue && missing?.[0] !== undefined && !isKnown()) {
        logger.warn('cluster metadata not available yet', { because: explain(missing, isEmpty()) });
      }
      if (missing?.length === 0 && replica.isLeader) expectApplied((await replica.propose(command)).result);
    } catch (error) {
      // Retry after a transient error: a leader change, a full queue, or a store that is reopening.
      if (!isLogboomError(error) || !error.retryable) throw error;
      logger.debug('cluster metadata not initialized yet', { error });
    }
    await sleep(clock, tryAgainMs, signal);
  }
}

/** Returns the members that do not report the formation record, each with the reason. */
async function missingMembers({ record, others, ask }: ClusterStartParts): Promise<readonly MissingMember[]> {
  const results = await Promise.all(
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
  return results.filter((result) => result !== undefined);
}

function explain(missing: readonly MissingMember[], isEmpty: boolean): string {
  const because = missing.map((member) => member.because).join('; ');
  // An initial member's disk is gone, and a cluster without metadata cannot admit a replacement.
  const isLost = isEmpty && missing.some(({ isNew }) => isNew);
  return isLost ? `${because}. ${neverBegan}` : because;
}

/** The command depends only on the record, so every member builds the same command. */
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
