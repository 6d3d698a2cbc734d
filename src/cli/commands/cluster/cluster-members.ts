/** These commands change the membership and the settings of a cluster. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from 'commander';
import type { ClusterSetting, LogboomClient, MemberInfo, Membership } from '../../../client/index.js';
import { clusterSettings, settingProblem } from '../../../core/metadata/common/settings.js';
import { firstFeatureLevel } from '../../../lib/base/feature-level.js';
import { asksBeforeDeleting, confirm, yesOption, type AskOptions } from '../../common/ask.js';
import { positiveArgument, printResult, toJsonLine, type CommandContext } from '../../common/context.js';
import { UsageError } from '../../common/failure.js';
import { formatCount, formatTable, plural } from '../../common/format.js';
import type { CommandIo } from '../../common/io.js';
import { withMetadata } from '../../common/metadata-client.js';
import { withAction, type Action } from '../../common/action.js';

const waitPollMs = 500;

const addExamples = `
A new node is admitted automatically if peer connections use no TLS, or use
certificates with the shared name cluster.linkServerName (docs/operate/cluster.md).
Otherwise it waits for this command. Start it first, with an empty data
directory:

  logboom server --node-id 4 --data-dir data-4 --join HOST:PORT

Examples:
  logboom cluster status
  logboom cluster add 4
`;

const drainExamples = `
Transfers the node's leaderships, then moves its replicas to the other nodes.
The number of remaining nodes must be at least the replication factor. Appends
and reads continue.

Examples:
  logboom cluster drain 1 --wait && logboom cluster remove 1
  logboom cluster drain 1 --cancel
`;

const removeExamples = `
The node exits, and its data directory can never rejoin. A node with an empty
data directory can join with the same node id.

Examples:
  logboom cluster drain 1 --wait && logboom cluster remove 1
`;

const replaceExamples = `
Use this when a node has lost its disk. Its old data must never be used again.
The new data directory lacks the old one's acknowledged entries and votes, so
the replicas are rebuilt with new ids. First start the new node, with an empty
data directory and the lost node's id. It waits for this command.

Examples:
  logboom server --node-id 2 --data-dir new-data-2 --join HOST:PORT
  logboom cluster replace 2
`;

const acceptExamples = `
A node whose data directory went back in time waits for a majority of other
nodes to rebuild it. Use this only if none will come, as after putting back
backups of different moments on all nodes. Records that are only on the missing
disks are lost. Accept one node at a time, the one with the newest backup first.

Examples:
  logboom status
  logboom cluster accept-rollback 2
`;

const setExamples = `
Without a value, shows the setting. Without a name, shows all settings.
docs/operate/cluster.md describes them.

Examples:
  logboom cluster set
  logboom cluster set replication-factor 3
  logboom cluster set dead-node-delay-ms 600000
  logboom cluster set moves-max --default
`;

export function addMemberCommands(cluster: Command, io: CommandIo): void {
  const withNode = (name: string, description: string): Command =>
    cluster.command(name).description(description).argument('<node>', 'node id', positiveArgument);
  withAction(withNode('add', 'approve a node that is waiting to join'), io, addExamples, add, withMetadata);
  const draining = withNode('drain', 'move all replicas off a node, to decommission it');
  withAction(draining, io, drainExamples, drain, withMetadata)
    .option('--cancel', 'cancel the drain')
    .option('-w, --wait', 'wait until the node has no replicas');
  const removing = withNode('remove', 'permanently remove a drained node from the cluster');
  withAction(removing, io, removeExamples, remove, withMetadata);
  const replacing = withNode('replace', 'replace a node that has lost its data with an empty one');
  withAction(replacing, io, replaceExamples, replace, withMetadata);
  const accepting = withNode('accept-rollback', 'let a node go on with a data directory that went back in time');
  withAction(accepting, io, acceptExamples, acceptRollback);
  const set = cluster
    .command('set')
    .description('change a setting of the whole cluster, or show the settings')
    .argument('[name]', 'name of the setting; if omitted, all are shown')
    .argument('[value]', 'new value; if omitted, the setting is shown')
    .option('--default', 'reset the setting to its default')
    .addOption(yesOption());
  withAction(set, io, setExamples, setOrShow, withMetadata);
}

interface DrainOptions {
  readonly cancel?: boolean;
  readonly wait?: boolean;
}

type NodeAction<Options = object> = Action<Options, [id: number]>;

const writeMember = (context: CommandContext, member: MemberInfo, what: string): Promise<void> =>
  printResult(context, member, `node ${member.id}: ${member.name} is ${what}`);

const add: NodeAction = async ({ cluster }, context, [id]) =>
  writeMember(context, await cluster.addNode(id), 'approved to join');

const remove: NodeAction = async ({ cluster }, context, [id]) =>
  writeMember(context, await cluster.removeNode(id), 'removed');

const replace: NodeAction = async ({ cluster }, context, [id]) =>
  writeMember(
    context,
    await cluster.replaceNode(id),
    'replaced; `logboom cluster status` shows its replicas being rebuilt',
  );

const acceptRollback: NodeAction = async ({ cluster }, context, [id]) => {
  await cluster.acceptRollback(id, { signal: context.signal });
  await printResult(context, { id }, `node ${id} votes again with its old data directory`);
};

const drain: NodeAction<DrainOptions> = async (client, context, [id], { cancel = false, wait = false }) => {
  if (cancel && wait) throw new UsageError('--wait cannot be used with --cancel');
  const { signal } = context;
  let member: MemberInfo = await client.cluster.drainNode(id, { cancel, signal });
  if (!wait)
    return writeMember(
      context,
      member,
      cancel ? 'active again' : `draining, ${plural(member.replicas, 'replica')} to go`,
    );
  let told = -1;
  while (member.replicas > 0 && member.state === 'draining') {
    const hint = told < 0 ? '; `logboom status` shows what each move waits for' : '';
    if (member.replicas !== told) context.note(`${member.name}: ${plural(member.replicas, 'replica')} to go${hint}`);
    told = member.replicas;
    await sleep(waitPollMs, undefined, { signal });
    member = memberOf(await client.cluster.membership({ signal }), id) ?? member;
  }
  await writeMember(context, member, member.state === 'draining' ? 'drained' : member.state);
};

const memberOf = ({ members }: Membership, id: number): MemberInfo | undefined =>
  members.find((member) => member.id === id);

interface SetOptions extends AskOptions {
  readonly default?: boolean;
}

const setOrShow: Action<SetOptions> = async ({ cluster }, context, [name, value], options) => {
  const toDefault = options.default === true;
  if (toDefault && name === undefined) throw new UsageError('--default needs the name of a setting');
  if (toDefault && value !== undefined) throw new UsageError('give either a value or --default');
  const { signal } = context;
  if (name !== undefined && (toDefault || value !== undefined)) {
    const warning = name === factorSetting ? await lowerFactorWarning(cluster, value, signal) : undefined;
    const asks = warning !== undefined && asksBeforeDeleting(context, options);
    if (asks) await confirm(context, `The ${warning}. Continue?`);
    await writeSetting(context, await cluster.setSetting(name, value, { signal }));
    if (warning !== undefined && !asks) context.note(`warning: ${warning}`);
    if (name === 'feature-level-max' && value !== undefined) await warnOfLateHold(cluster, Number(value), context);
    return;
  }
  const { settings } = await cluster.membership({ signal });
  if (name !== undefined) return writeSetting(context, settingOf(settings, name));
  if (context.format === 'json') return context.output.write(settings.map(toJsonLine).join(''));
  const rows = settings.map((setting) => [setting.name, setting.value, setting.isDefault ? 'default' : '']);
  await context.output.write(formatTable(['SETTING', 'VALUE', ''], rows, context.columns));
};

function settingOf(settings: readonly ClusterSetting[], name: string): ClusterSetting {
  const found = settings.find((setting) => setting.name === name);
  if (found !== undefined) return found;
  const names = settings.map((setting) => setting.name).join(', ');
  throw new UsageError(`there is no cluster setting "${name}"; there are ${names}`);
}

function writeSetting(context: CommandContext, setting: ClusterSetting): Promise<void> {
  const { name, value, isDefault } = setting;
  return printResult(context, setting, `${name} is ${value || 'empty'}${isDefault ? ', the default' : ''}`);
}

async function warnOfLateHold(cluster: LogboomClient['cluster'], max: number, context: CommandContext): Promise<void> {
  // The setting is stored by now, so a failure here must not fail the command.
  const featureLevel = (await cluster.membership({ signal: context.signal }).catch(() => undefined))?.featureLevel;
  if (featureLevel === undefined || featureLevel <= max) return;
  context.note(
    `warning: the feature level is ${featureLevel} already and never falls, so builds below it cannot run in this cluster`,
  );
}

const factorSetting = 'replication-factor';

/**
 * Says what a lower replication factor deletes, before `logboom cluster set` changes it. Returns undefined if
 * no copy is deleted.
 *
 * @param value as it was typed, or undefined for the default
 */
async function lowerFactorWarning(
  cluster: LogboomClient['cluster'],
  value: string | undefined,
  signal: AbortSignal,
): Promise<string | undefined> {
  if (value !== undefined && settingProblem(factorSetting, value, firstFeatureLevel) !== undefined) return undefined;
  const factor = value === undefined ? clusterSettings(new Map()).replicationFactor : Number(value);
  const { settings, members } = await cluster.membership({ signal });
  const present = Number(settings.find(({ name }) => name === factorSetting)?.value);
  // A single node may have a higher factor, which takes effect only when others join.
  const copies = Math.min(present, members.filter(({ replicas }) => replicas > 0).length);
  if (factor >= copies) return undefined;
  const spare = Math.floor((factor - 1) / 2);
  const risk =
    factor === 1
      ? 'one lost disk then loses records'
      : `a partition then stops when it loses ${plural(spare + 1, 'node')}`;
  return `replication factor ${factor} deletes ${formatCount(copies - factor)} of the ${copies} copies of every record; ${risk}`;
}
