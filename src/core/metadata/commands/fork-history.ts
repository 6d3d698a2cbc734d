import { fourthFeatureLevel } from '../../../lib/base/feature-level.js';
import { forksSetting } from '../common/settings.js';
import { accepted, versionRefusal, type CommandDefinition } from './apply-context.js';
import type { ForkHistoryCommand } from './commands.js';
import { invalidField } from './node-description.js';

/** The oldest forks are forgotten beyond this number, so that the value stays small. */
const forksMax = 64;

export const forkHistory: CommandDefinition<ForkHistoryCommand> = {
  type: 14,
  version: 1,
  sinceFeatureLevel: fourthFeatureLevel,

  encode: (command) => [command.forkId, command.expectedVersion],

  decode: (header) => ({ type: 'fork-history', forkId: header.text(), expectedVersion: header.integer() }),

  apply({ forkId, expectedVersion }, { draft }) {
    if (!/^[0-9a-f]{8}$/.test(forkId)) return invalidField('fork_id', 'not 8 hexadecimal digits');
    const current = draft.settings.get(forksSetting);
    const forks = current?.value.split(' ') ?? [];
    if (forks.includes(forkId)) return accepted;
    const refusal = versionRefusal('The list of forks', current?.version ?? 0, expectedVersion);
    if (refusal !== undefined) return refusal;
    draft.putSetting(forksSetting, [forkId, ...forks].slice(0, forksMax).join(' '));
    return accepted;
  },
};
