/** The source mutants of the comparison of clocks. They run in the profile `bad-node`. */
import { replace } from './patches.js';
import type { ProvenMutant } from './sealing-mutants.js';

const clock = 'src/server/cluster/clocks/majority-clock.ts';

export const clockMutants = {
  'outvoted-clock-is-used': {
    description: 'a node goes by its own clock although the majority disagrees',
    provenBy: 'time-is-the-majoritys',
    patches: [replace(clock, 'Math.round(majorityOffsetMs - offsetMs)', '0')],
  },
  'unconfirmed-clock-deletes': {
    description: 'a node deletes by age before a majority has confirmed its time',
    provenBy: 'time-is-the-majoritys',
    patches: [replace(clock, 'return this.#verdict.isTrusted;', 'return true;')],
  },
  'one-clock-outvotes': {
    description: 'a node takes the time of any peer that disagrees with it',
    provenBy: 'sound-clocks-are-not-outvoted',
    patches: [replace('src/server/cluster/clocks/clock-vote.ts', 'isMajority(vote, group.length)', 'group.length > 0')],
  },
} satisfies Record<string, ProvenMutant>;
