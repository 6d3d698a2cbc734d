/** The source mutants of fitness to lead. They run in the profile `bad-node`. */
import { replace } from './patches.js';
import type { ProvenMutant } from './sealing-mutants.js';

export const fitnessMutants = {
  'unfit-node-keeps-leading': {
    description: 'a node that knows that it is unfit keeps the leaderships that it has',
    provenBy: 'unfit-nodes-hand-over',
    patches: [replace('src/server/cluster/leadership/transfers.ts', 'handicap === 0', 'handicap >= 0')],
  },
  'one-peer-condemns-a-node': {
    description: 'a node counts as unreachable as soon as one peer cannot call it',
    provenBy: 'sound-nodes-stay-fit',
    patches: [
      replace(
        'src/server/cluster/fitness/comparison.ts',
        '2 * failures.length <= pings.length || (failures.length === 1 && !doubtsAddress)',
        'failures.length === 0',
      ),
    ],
  },
} satisfies Record<string, ProvenMutant>;
