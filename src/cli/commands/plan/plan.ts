import { InvalidArgumentError, type Command } from 'commander';
import { formatDurationMs } from '../../../lib/base/units.js';
import {
  durationArgument,
  makeContext,
  outputOption,
  positiveArgument,
  sizeArgument,
  toJsonLine,
  type OutputFormat,
} from '../../common/context.js';
import { UsageError } from '../../common/failure.js';
import { formatBytes, formatTable, plural } from '../../common/format.js';
import type { CommandIo } from '../../common/io.js';
import { readServerConfiguration } from '../../common/server-configuration.js';
import type { Configuration } from '../../../server/config/index.js';
import type { Volume, Volumes, Workload } from './volumes.js';

const examples = `
The command contacts no node. It takes the settings of \`logboom server\` as
flags, variables or a file, because some of them change the result. See
docs/operate/plan.md.

Examples:
  logboom plan --rate 5MB/s --retention 14d
  logboom plan --rate 200GB/d --retention 30d --nodes 5 --compression 8
  logboom plan --rate 5MB/s --retention 365d --local-age 2d
  logboom plan --rate 5MB/s --retention 14d --config logboom.yaml -o json
`;

interface PlanOptions {
  readonly rate: number;
  readonly retention: number;
  readonly localAge?: number;
  readonly localBytes?: number;
  readonly compression: number;
  readonly nodes?: number;
  readonly replicationFactor?: number;
  readonly shards?: number;
  readonly outage?: number;
  readonly config?: string;
  readonly output: OutputFormat;
}

export function addPlanCommand(program: Command, io: CommandIo): void {
  program
    .command('plan')
    .description('calculate the volumes for data, logs and snapshots')
    .requiredOption('--rate <size/time>', 'uncompressed logs that the cluster receives, such as 5MB/s', rateArgument)
    .requiredOption('--retention <duration>', 'how long records are kept', retentionArgument)
    .option(
      '--local-age <duration>',
      'how long records stay on the disks (default: newTopics.localAgeMs)',
      durationArgument,
    )
    .option('--local-bytes <size>', 'what a shard may take on a disk (default: newTopics.localBytes)', sizeArgument)
    .option('--compression <ratio>', 'uncompressed bytes per stored byte', ratioArgument, 5)
    .option('--nodes <n>', 'nodes of the cluster (default: 3)', positiveArgument)
    .option('--replication-factor <n>', 'copies of each record (default: 3, at most one per node)', positiveArgument)
    .option('--shards <n>', 'shards that share the rate (default: one per partition)', positiveArgument)
    .option('--outage <duration>', 'how long the snapshot repository may be down (default: 1d)', durationArgument)
    .option('--config <file>', 'configuration file of a node (default: LOGBOOM_CONFIG)')
    .addOption(outputOption(io))
    .allowUnknownOption()
    .allowExcessArguments()
    .addHelpText('after', examples)
    .action((options: PlanOptions, command: Command) => plan(io, options, command.args));
}

async function plan(io: CommandIo, options: PlanOptions, flags: readonly string[]): Promise<void> {
  const configuration = await readServerConfiguration(io, options.config ?? io.env['LOGBOOM_CONFIG'], flags);
  const { cluster, trim } = configuration;
  const nodes = options.nodes ?? (trim.mode === 'persisted' ? 1 : cluster.nodes.length || 3);
  const { nodesMax } = await import('../../../server/config/index.js');
  if (nodes > nodesMax) throw new UsageError(`--nodes is ${nodes}: a cluster has at most ${nodesMax} nodes`);
  const replicationFactor = options.replicationFactor ?? cluster.replicationFactor ?? Math.min(3, nodes);
  if (replicationFactor > nodes)
    throw new UsageError(`a replication factor of ${replicationFactor} needs as many nodes, and there are ${nodes}`);
  if (trim.mode === 'none') throw new UsageError('with trim.mode none the WAL grows for ever, so no volume is enough');
  if (trim.mode === 'persisted' && nodes > 1) throw new UsageError('trim.mode persisted is for a single node');
  const workload: Workload = {
    bytesPerSecond: options.rate,
    retentionMs: options.retention,
    ...localLimitsOf(options, configuration),
    compression: options.compression,
    nodes,
    replicationFactor,
    shards: options.shards ?? configuration.partitions,
    outageMs: options.outage ?? 86_400_000,
  };
  const { planVolumes } = await import('./volumes.js');
  const volumes = planVolumes(workload, configuration);
  const { output, format } = makeContext(io, options.output);
  await output.write(format === 'json' ? toJsonLine({ workload, ...volumes }) : planText(workload, volumes));
}

function localLimitsOf(options: PlanOptions, { newTopics, trim, sealing }: Configuration): Partial<Workload> {
  const { localAge: localAgeMs = newTopics.localAgeMs, localBytes = newTopics.localBytes } = options;
  if (localAgeMs === 0 && localBytes === 0) return {};
  if (trim.mode === 'persisted') throw new UsageError('local limits need a snapshot repository; leave trim.mode out');
  if (!sealing.enabled) throw new UsageError('only sealed history leaves the disks, and sealing.enabled is false');
  return { localAgeMs, localBytes };
}

function localText({ localAgeMs, localBytes }: Workload, isTiered: boolean): string {
  const limits = [
    localAgeMs ? formatDurationMs(localAgeMs) : [],
    localBytes ? `${formatBytes(localBytes)} a shard` : [],
  ].flat();
  if (limits.length === 0) return '';
  if (!isTiered) return 'all history on the disks, because retention deletes it before the local limits move it;\n';
  return `history beyond ${limits.join(' or ')} only in the repository;\n`;
}

function planText(workload: Workload, { data, logs, sharedLogs, snapshots, isTiered }: Volumes): string {
  const { bytesPerSecond, retentionMs, compression, nodes, replicationFactor, shards, outageMs } = workload;
  const size = ({ volumeBytes }: Volume<never>): string => `${volumeBytes / 2 ** 30}Gi`;
  const sizes = [
    ['data', size(data), 'for each node'],
    ['logs', size(logs), nodes > 1 ? `for each node, or ${size(sharedLogs)} shared` : 'for each node'],
    ['snapshots', size(snapshots), 'for the cluster'],
  ];
  const parts = [
    ['data', data.parts.records, 'records'],
    ['data', data.parts.searchIndex, 'search index'],
    ['data', data.parts.deleted, 'deleted records that are not reclaimed yet'],
    ['data', data.parts.wal, 'write-ahead log'],
    ['data', data.parts.outage, `write-ahead log while the repository is down for ${formatDurationMs(outageMs)}`],
    ['data', data.parts.unarchived, 'history that cannot leave the disk in that time'],
    ['data', data.parts.cache, 'cache of what is read from the repository (coldReads.cacheBytes)'],
    ['data', data.parts.install, 'a snapshot that is being installed'],
    ['data', data.parts.lowWaterMark, 'free space (disk.lowWaterMarkBytes)'],
    ['logs', logs.parts.files, 'log files (log.totalBytes)'],
    ['snapshots', snapshots.parts.records, 'records'],
    ['snapshots', snapshots.parts.obsolete, 'older snapshots, until they are collected'],
  ] as const;
  const rows = parts
    .filter(([, bytes]) => bytes > 0)
    .map(([volume, bytes, what]) => [volume, formatBytes(bytes), what]);
  return `${formatTable(['VOLUME', 'SIZE', ''], sizes)}
${formatTable(['VOLUME', 'NEEDS', 'FOR'], rows)}
Assumed: ${formatBytes(bytesPerSecond)}/s for ${formatDurationMs(retentionMs)}, compressed ${compression} to 1, spread evenly over ${plural(shards, 'shard')};
${localText(workload, isTiered)}${plural(nodes, 'node')}, replication factor ${replicationFactor}; a tenth of each volume for its file system.
`;
}

/** Parses a rate such as `5MB/s` or `200GB/day` into bytes per second. */
function rateArgument(text: string): number {
  const [, size, time] = /^([^/]+)\/\s*(\d*\s*[a-z]+)\s*$/i.exec(text) ?? [];
  if (size === undefined || time === undefined)
    throw new InvalidArgumentError('it is not a size per time, such as 5MB/s or 200GB/d');
  if (/[KMGT]b\s*$/.test(size)) throw new InvalidArgumentError('it may mean bits; write bytes, such as 5MB/s');
  const rate = (1000 * sizeArgument(size)) / durationArgument(/^\d/.test(time) ? time : `1${time}`);
  if (rate > 0 && Number.isFinite(rate)) return rate;
  throw new InvalidArgumentError('its size and its time must be above 0');
}

function retentionArgument(text: string): number {
  const retentionMs = durationArgument(text);
  if (retentionMs === 0) throw new InvalidArgumentError('it must be above 0: without a limit no volume is enough');
  return retentionMs;
}

function ratioArgument(text: string): number {
  const ratio = Number(/^(\d+(?:\.\d+)?)(?:x|:1)?$/.exec(text)?.[1]);
  if (ratio >= 0.5 && ratio <= 1000) return ratio;
  throw new InvalidArgumentError('it is not a ratio from 0.5 to 1000, such as 5 for a fifth of the size');
}
