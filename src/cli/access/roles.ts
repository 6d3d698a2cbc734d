/** `logboom role`: what the provider's groups may do. */
import type { Command } from 'commander';
import { makeContext, repeatedArgument, withCommonOptions, type CommonOptions } from '../common/context.js';
import type { CommandIo } from '../common/io.js';
import { change, list } from './calls.js';
import { describeRights, rightsHelp, rightsOf, withRightsOptions, type RightsOptions } from './rights.js';

const setHelp = `
People get the rights of all roles of their groups, and cannot sign in without
one. A change applies at once, also to those who are signed in.
${rightsHelp}
Examples:
  logboom role set readers --group developers --group support --grant 'read:web-*'
  logboom role set admins --group sre --grant 'read,admin:*' --cluster admin,access
`;

export function addRoleCommands(program: Command, io: CommandIo): void {
  const role = program.command('role').description('give rights to groups of people who sign in');
  // Commas do not separate groups, because the names of a directory's groups contain them.
  const set = role
    .command('set')
    .description('create or replace a role')
    .argument('<name>', 'name of the role')
    .requiredOption('--group <group>', "the provider's group that has the role; can be repeated", repeatedArgument);
  withRightsOptions(set)
    .addHelpText('after', setHelp)
    .action((name: string, options: CommonOptions & RightsOptions & { readonly group: readonly string[] }) => {
      const wanted = { name, groups: options.group, rights: rightsOf('role', options) };
      if (options.group.some((group) => group.includes(',') && !group.includes('=')))
        makeContext(io, options.output).note('warning: a comma does not separate groups; for several, repeat --group');
      return change(io, options, `set role ${name}`, (access) => access.setRole(wanted));
    });
  role
    .command('list')
    .alias('ls')
    .description('list the roles')
    .addHelpText('after', '\nExamples:\n  logboom role list\n')
    .action((options: CommonOptions) =>
      list(io, options, (access) => access.listRoles(), {
        none: 'there are no roles, so nobody can sign in; `logboom role set` creates one',
        head: ['NAME', 'GROUPS', 'MAY'],
        rowOf: ({ name, groups, rights }) => [name, groups.join(', '), describeRights(rights).join('; ')],
      }),
    );
  role
    .command('delete')
    .description('delete a role')
    .argument('<name>', 'name of the role')
    .addHelpText('after', '\nExamples:\n  logboom role delete readers\n')
    .action((name: string, options: CommonOptions) =>
      change(io, options, `deleted role ${name}`, (access) => access.deleteRole(name)),
    );
  for (const command of role.commands) withCommonOptions(command, io);
}
