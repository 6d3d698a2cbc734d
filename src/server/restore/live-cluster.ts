/** Keeps an operator who has lost one node from replacing a cluster that still serves. */
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { FormationOperator, majorityOf } from '../cluster/for-restore.js';
import type { Configuration } from '../config/index.js';

/**
 * Asks the nodes in `cluster.nodes`, and returns a warning if members of the old cluster answer.
 *
 * @throws LogboomError CLUSTER_MISMATCH if they are a majority without this node. If this node runs too, nothing of it is lost,
 * and the restore is a drill
 */
export async function checkLiveCluster(
  configuration: Configuration,
  sourceClusterId: string,
  isDryRun: boolean,
): Promise<string | undefined> {
  const { nodeId, cluster } = configuration;
  const running = await runningMembers(configuration, sourceClusterId);
  if (running.length === 0) return undefined;
  const runs = `cluster ${sourceClusterId} still runs on node ${running.join(', ')}`;
  if (running.length < majorityOf(cluster.nodes))
    return `${runs}, which may have newer records. To keep them, stop it, and restore with its data directory as --survivor.`;
  const message =
    `${runs}, and a restore makes another cluster. Keep those nodes running. If node ${nodeId} has lost its data, start it ` +
    `on an empty disk, and run \`logboom cluster replace ${nodeId}\`. To restore the whole cluster, stop all its nodes first.`;
  if (isDryRun || running.includes(nodeId)) return message;
  throw new LogboomError('CLUSTER_MISMATCH', message, {
    facts: { cluster: sourceClusterId, running: running.join(' ') },
  });
}

async function runningMembers(configuration: Configuration, sourceClusterId: string): Promise<number[]> {
  if (configuration.cluster.nodes.length === 0) return [];
  let operator: FormationOperator | undefined;
  try {
    operator = await FormationOperator.open(configuration);
    const [clusterId] = sourceClusterId.split('.');
    const members = (await operator.poll()).filter(
      (answer) => 'state' in answer && answer.state.record?.clusterId === clusterId,
    );
    return members.map(({ node }) => node.id);
  } catch (error) {
    // The restore itself needs no certificates, so they may not be in place yet.
    if (isLogboomError(error, 'CONFIGURATION_INVALID')) return [];
    throw error;
  } finally {
    await operator?.close();
  }
}
