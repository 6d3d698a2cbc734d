/**
 * The disk of a node hangs while a group that it leads is quiet, and nobody hears what the replica says about it: messages get
 * lost, signs of life arrive. It steps down and may not campaign, so only another epoch tells its followers, who sleep on
 * otherwise for as long as clients leave the group alone.
 */
import { isLogboomError } from '../../src/lib/base/errors.js';
import { quietWithoutLeaderMsMax } from '../checkers/quiet-followers.js';
import { isQuorum } from '../checkers/quorums.js';
import type { Cluster } from '../nodes/cluster.js';
import type { SimulatedNode } from '../nodes/simulated-node.js';
import type { Manager } from '../nodes/surroundings.js';

type Replica = Manager['replicas'][number];

const lookEveryMs = 1000;
/** Of the looks that find a quiet leader. */
const odds = 0.5;

export async function stepDownUnheard(cluster: Cluster, isOver: () => boolean): Promise<void> {
  const { world, plan } = cluster;
  const random = cluster.random('unheard step-downs');
  for (;;) {
    await world.sleep(lookEveryMs);
    if (isOver()) return;
    const quiet = quietLeaders(cluster);
    if (quiet.length === 0 || !random.chance(odds)) continue;
    const { node, replica } = random.pick(quiet);
    const forMs = quietWithoutLeaderMsMax(plan) + 3000;
    cluster.count('leaders of quiet groups that stepped down unheard');
    cluster.note(node.id, `p${replica.partitionId}: disk hangs for ${forMs} ms, and what the replica sends is lost`);
    node.hangsUntilMs = world.nowMs + forMs;
    cluster.clientsWaitUntilMs = world.nowMs + forMs;
    cluster.unheard = { nodeId: node.id, partitionId: replica.partitionId };
    writeSomething(replica);
    // By then it has noticed that its disk hangs, leads no longer, and has not campaigned yet.
    await world.sleep(2 * node.settings.electionTicks * plan.tickMs);
    cluster.unheard = undefined;
    cluster.tell(node.id, replica.partitionId, 'is heard again');
    await world.sleep(forMs);
  }
}

/** Of groups that the others can go on with: a follower sleeps on as long as nobody can be elected. */
function quietLeaders({ nodes }: Cluster): { readonly node: SimulatedNode; readonly replica: Replica }[] {
  return (
    nodes
      .filter((node) => node.isUp && !node.clock.isPaused)
      .flatMap((node) => (node.manager?.replicas ?? []).map((replica) => ({ node, replica })))
      // Operators change the metadata at any time.
      .filter(({ replica }) => replica.partitionId !== 0)
      .filter(({ replica }) => replica.isLeader && replica.group.isQuiet && replica.confState.voters.length > 2)
      .filter(({ replica }) => isQuorum(replica.confState, (other) => other !== replica.status.replicaId))
  );
}

/** A change of nothing: an entry, and no more. */
function writeSomething(replica: Replica): void {
  try {
    replica.proposals.proposeConfChange({ transition: 'auto', steps: [], context: new Uint8Array(0) });
  } catch (error) {
    if (!isLogboomError(error)) throw error;
  }
}
