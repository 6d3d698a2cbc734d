/** The source mutants of the data connection. They run in the profile `congestion`. */
import { replace } from './patches.js';
import type { ProvenMutant } from './sealing-mutants.js';

export const linkMutants = {
  'background-gets-no-turn': {
    description: 'a data connection never sends the entries of a follower that catches up, nor a snapshot',
    provenBy: 'catching-up-advances',
    patches: [replace('src/core/transport/common/data-queue.ts', 'this.#background.first', 'undefined')],
  },
} satisfies Record<string, ProvenMutant>;
