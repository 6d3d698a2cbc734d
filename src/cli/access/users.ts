/** `logboom user`: the people who have signed in. */
import type { Command } from 'commander';
import { withCommonOptions, type CommonOptions } from '../common/context.js';
import { formatTime } from '../common/format.js';
import type { CommandIo } from '../common/io.js';
import { change, list } from './calls.js';

const helpOf = (command: string): string => `
The user's open tails and connections end too. Only the provider can keep them
from signing in again.

Examples:
  logboom user ${command} ops@example.com
`;

export function addUserCommands(program: Command, io: CommandIo): void {
  const user = program.command('user').description('list the people who have signed in, and sign them out');
  user
    .command('list')
    .alias('ls')
    .description('list the users')
    .addHelpText('after', '\nExamples:\n  logboom user list\n')
    .action((options: CommonOptions) =>
      list(io, options, (access) => access.listUsers(), {
        none: 'there are no users',
        head: ['NAME', 'ROLES', 'SIGN-INS', 'SEEN'],
        rowOf: ({ name, roles, signIns, seenUnixMs }) => [
          name,
          roles.join(', '),
          String(signIns),
          formatTime(seenUnixMs),
        ],
      }),
    );
  user
    .command('sign-out')
    .description('end all sign-ins of a user')
    .argument('<name>', 'name of the user')
    .addHelpText('after', helpOf('sign-out'))
    .action((name: string, options: CommonOptions) =>
      change(io, options, `ended the sign-ins of ${name}`, (access) => access.signOutUser(name)),
    );
  user
    .command('remove')
    .description('end all sign-ins of a user, and stop their rules')
    .argument('<name>', 'name of the user')
    .addHelpText('after', helpOf('remove'))
    .action((name: string, options: CommonOptions) =>
      change(io, options, `removed ${name}`, (access) => access.removeUser(name)),
    );
  for (const command of user.commands) withCommonOptions(command, io);
}
