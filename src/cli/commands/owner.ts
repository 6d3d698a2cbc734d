import type { Command } from 'commander';
import type { Owned } from '../../client/index.js';
import { LogboomError } from '../../lib/base/errors.js';
import { withAction, type Action } from '../common/action.js';
import type { CommandContext } from '../common/context.js';
import { escapeControls, formatTable } from '../common/format.js';
import type { CommandIo } from '../common/io.js';
import { examplesOf } from '../common/usage.js';

const examples = examplesOf('owner');

export function addOwnerCommands(program: Command, io: CommandIo): void {
  const parent = program
    .command('owner')
    .description('give rules, exports and dashboards to another owner')
    .addHelpText('after', examples('list', 'change old-ci ci'));

  const listing = parent
    .command('list')
    .alias('ls')
    .description('list the rules, exports and dashboards whose owner has left')
    .option('--all', 'also list those whose owner has not left');
  withAction(listing, io, examples('list', 'list --all -o json'), list);

  const changing = parent
    .command('change')
    .description('give what one owner has to another, with its state')
    .argument('<old>', 'as `logboom owner list` shows it; - for what has no owner')
    .argument('[new]', 'the name of a token, or else of a person (default: you)')
    .option('--kind <kind>', 'only rules, export, dashboard or search')
    .option('--name <name>', 'only what has this name');
  withAction(changing, io, examples('change old-ci ci', 'change old-ci --kind rules --name shop/errors'), change);
}

const list: Action<{ readonly all?: boolean }> = async ({ owners }, context, _, options) => {
  const items = (await owners.list({ signal: context.signal })).filter((item) => options.all ?? item.ownerLeft);
  if (items.length > 0) await print(context, items);
  else context.note(options.all ? 'no rules, exports or dashboards' : 'no owner has left; --all lists the others');
};

const change: Action<{ kind?: string; name?: string }> = async (
  { owners },
  context,
  [old = '', newOwner],
  { kind, name },
) => {
  const items = await owners.change(old === '-' ? '' : old, { newOwner, kind, name, signal: context.signal });
  if (items.length === 0)
    throw new LogboomError('INVALID_ARGUMENT', `${old} owns nothing that matches; see \`logboom owner list --all\``);
  await print(context, items);
};

async function print(context: CommandContext, items: readonly Owned[]): Promise<void> {
  if (context.format === 'json') {
    const { printEscaped } = await import('../alerts/views.js');
    for (const item of items) await printEscaped(context, item, []);
    return;
  }
  const rows = items.map(({ kind, name, owner, ownerLeft }) =>
    [name, kind, owner || '-', ownerLeft ? 'yes' : 'no'].map(escapeControls),
  );
  await context.output.write(formatTable(['NAME', 'KIND', 'OWNER', 'LEFT'], rows, context.columns));
}
