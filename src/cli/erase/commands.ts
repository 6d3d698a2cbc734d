import { Option, type Command } from 'commander';
import { lazyActions } from '../common/action.js';
import { yesOption } from '../common/ask.js';
import { describeDefaultDeadline, timeArgument } from '../common/context.js';
import type { CommandIo } from '../common/io.js';

const overview = `
Shows how many records the log query finds, with samples, and asks. It then
hides them from every reader at once, and removes their bytes from all nodes
and snapshots in the background. This cannot be undone. It also deletes the
older snapshots of each partition that has a match or stores alerts, so no
earlier state of those can be restored, and no deleted topic recovered.

It covers all history unless you give --since or --until, but no record that
is appended after it has counted. It needs the right "erase" on the topics.

Examples:
  logboom erase '{topic="web"} |= everywhere "hunter2"' --dry-run
  logboom erase '{topic=~"app-.*"} | json | user="ada"' --since 7d
  logboom erase '{} |= everywhere "hunter2"' --topic web,api --yes --wait
  logboom erase list
  logboom erase purge old-topic --wait
`;

const purgeHelp = `
Deleting a topic and retention free their space later, and leave the records in
files until then. This erases no further record, and removes those now. It
covers all deleted topics, and deletes the older snapshots of every partition,
so \`logboom topic recover\` cannot undo any earlier deletion.

Examples:
  logboom topic delete web
  logboom erase purge web --wait
`;

export function addEraseCommands(program: Command, io: CommandIo): void {
  const finish = lazyActions(io, () => import('./actions.js'));
  const aboutWait = 'return only when the bytes are removed';

  const erasing = program
    .command('erase')
    .description('erase the records that a log query finds')
    .enablePositionalOptions()
    .argument('<logql>', 'a log query')
    .option('--topic <topics>', 'only these: names with commas between them, or a glob')
    .option('--since <time>', 'only from this time on', timeArgument)
    .option('--until <time>', 'only before this time', timeArgument)
    .option('-y, --yes', 'do not ask')
    .addOption(new Option('--dry-run', 'only show the count and samples').conflicts(['yes', 'wait']))
    .option('--wait', aboutWait);
  describeDefaultDeadline(finish(erasing, 'erase', overview), 'none for the search, else 10s');

  const listing = erasing.command('list').alias('ls').description('list erasures, and what each waits for');
  finish(listing, 'list', '\nExamples:\n  logboom erase list\n  logboom erase list -o json\n');

  const purging = erasing
    .command('purge')
    .description('remove the bytes of deleted topics and expired records')
    .argument('<topic...>', 'they need not exist any more')
    .addOption(yesOption())
    .option('--wait', aboutWait);
  describeDefaultDeadline(finish(purging, 'purge', purgeHelp), 'none for the request, else 10s');
}
