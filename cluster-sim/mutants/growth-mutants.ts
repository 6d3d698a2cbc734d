/** The source mutants of topics that grow by themselves, and of agents that move. They run in the profile `groups`. */
import { remove, replace } from './patches.js';
import type { ProvenMutant } from './sealing-mutants.js';

export const growthMutants = {
  'keyed-writer-is-forgotten': {
    description: 'a keyed append does not mark its topic',
    provenBy: 'keyed-topics-do-not-grow',
    patches: [remove('src/core/streams/commands/append.ts', 'stream.isKeyed = true;')],
  },
  'move-is-not-committed': {
    description: 'an agent goes on in its new shard without marking the old one as left',
    provenBy: 'lines-are-stored-once',
    patches: [
      replace(
        'src/collect/agent/delivery/home-shard.ts',
        'await markAway(home, `${leftFor}${target}`);',
        'void leftFor;',
      ),
    ],
  },
} satisfies Record<string, ProvenMutant>;
