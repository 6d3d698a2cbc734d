/** `partition salvage`: the way out when a node keeps records that the cluster has lost. */
import { Option, type Command } from 'commander';
import { positiveArgument } from '../../common/context.js';
import type { CommandIo } from '../../common/io.js';
import { withAction } from '../../common/action.js';
import type { SalvageOptions } from './salvage.js';

const help = `
A node keeps the data of each replica that has diverged from its group. Without
a flag, this lists the records in that data which the cluster lacks.

--topic and --file save them with their labels, attributes and event times, and
then delete the kept data. If the command is interrupted, run it again: it saves
no record twice. A new topic gets --keep-all on, so no retention deletes them.

Examples:
  logboom partition salvage
  logboom partition salvage --topic recovered
  logboom partition salvage --file recovered.ndjson
  logboom partition salvage --node 1 --dismiss
`;

export function addSalvage(partition: Command, io: CommandIo): void {
  const command = partition
    .command('salvage')
    .description('save the records that only a diverged replica has')
    .option('--node <id>', 'only the data that this node keeps', positiveArgument)
    .addOption(new Option('--topic <name>', 'append them to this topic, which may be new').conflicts('file'))
    .option('--file <path>', 'write them to this new file, as JSON lines')
    .option('--despite-erasures', 'also if an erasure has missed them')
    .addOption(new Option('--dismiss', 'delete them without saving').conflicts(['topic', 'file']))
    .option('-y, --yes', 'do not ask before dismissing');
  withAction(command, io, help, async (client, context, _, options: SalvageOptions) =>
    (await import('./salvage.js')).salvage(context, client, options),
  );
}
