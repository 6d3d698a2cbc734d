import { existsSync } from 'node:fs';
import type { Command } from 'commander';
import type { Configuration, RunningNode, SettingEntry } from '../../node/index.js';
import { makeContext, type CommandContext } from '../common/context.js';
import { UsageError } from '../common/failure.js';
import { formatDuration, formatFields } from '../common/format.js';
import { expandHome } from '../common/home-paths.js';
import type { CommandIo } from '../common/io.js';
import { programName } from '../common/program-name.js';
import { readServerConfiguration } from '../common/server-configuration.js';
import { curlToTry, trialListenerFlags } from '../common/trial-listeners.js';

const devExamples = `
Runs a single node until Ctrl-C, with gRPC and OTLP on PORT, metrics and health
checks on PORT + 1, peer connections on PORT + 2, the HTTP API (including OTLP
and Loki) on PORT + 3, Kafka on PORT + 4, PostgreSQL on PORT + 5, syslog on
PORT + 6, Lumberjack on PORT + 7 and Fluent Forward on PORT + 8. It accepts
every setting that \`logboom server --help\` lists, as a flag, as a LOGBOOM_...
environment variable, or in the file of --config.

Examples:
  logboom dev
  logboom dev --data-dir /var/lib/logboom --port 7500
  logboom dev --partitions 2 --log-level info
  logboom dev --config logboom.yaml
`;

const serverExamples = `
Runs the same node as \`logboom dev\`, configured by a YAML or JSON file. Flags
override LOGBOOM_... environment variables, which override the file. Unknown or
conflicting settings are rejected.

Examples:
  logboom server --config /etc/logboom.yaml
  logboom server --config logboom.yaml --wal-segment-bytes 128MiB
  LOGBOOM_DATA_DIR=/data logboom server

A flag such as --wal-segment-bytes is the setting wal.segmentBytes of the file
and the variable LOGBOOM_WAL_SEGMENT_BYTES. Settings:
`;

/**
 * Adds `dev` and `server`, which run a node. Their flags are server settings, which the server's configuration code
 * validates.
 */
export async function addNodeCommands(program: Command, io: CommandIo, chosenCommand: string): Promise<void> {
  // Only the help of `server` lists the settings, and the general help should not wait for them to load.
  const settings = chosenCommand === 'server' ? (await import('../../server/config/index.js')).settingEntries : [];
  program
    .command('dev')
    .description('run a single node that needs no configuration')
    .option('--config <file>', 'configuration file, for settings such as alert receivers')
    .option('--data-dir <dir>', 'data directory (default: "data")')
    .option('--port <n>', 'gRPC port; the other listeners use the ports above it (default: 7400)')
    .allowUnknownOption()
    .allowExcessArguments()
    .addHelpText('after', devExamples)
    .action(async (options: { config?: string; dataDir?: string; port?: string }, command: Command) => {
      await run(io, options.config, [...flagsOf(options), ...command.args], true);
    });
  program
    .command('server')
    .description('run a node from a configuration file')
    .option('--config <file>', 'configuration file (default: LOGBOOM_CONFIG)')
    .allowUnknownOption()
    .allowExcessArguments()
    .addHelpText('after', (context) => `${serverExamples}${settingsHelp(settings, context.command)}`)
    .action(async (options: { config?: string }, command: Command) => {
      await run(io, options.config ?? io.env['LOGBOOM_CONFIG'], command.args, false);
    });
}

function flagsOf(options: { dataDir?: string; port?: string }): string[] {
  const flags: string[] = [];
  if (options.dataDir !== undefined) flags.push(`--data-dir=${options.dataDir}`);
  if (options.port !== undefined) flags.push(`--port=${options.port}`);
  return flags;
}

/**
 * `dev` logs only warnings and errors, because its banner replaces the info lines. Its repository is for manual snapshots,
 * because automatic ones would double a single node's storage for little benefit.
 */
function devDefaults(givenFor: (flag: string) => unknown, io: CommandIo): string[] {
  const flags = ['--log-format=text', '--log-level=warn', ...trialListenerFlags(() => false)];
  if (['--snapshots-repository', '--cluster-nodes', '--cluster-join'].some((flag) => givenFor(flag) !== undefined))
    return flags;
  const dataDir = givenFor('--data-dir');
  const directory = expandHome(typeof dataDir === 'string' ? dataDir : 'data', io.env);
  return [
    ...flags,
    `--snapshots-repository=${directory}/snapshots`,
    '--snapshots-automatic=false',
    '--trim-mode=persisted',
  ];
}

/** `dev` logs too little to show that it waits for other nodes, and its defaults do not suit a cluster's member. */
function refuseCluster({ nodeId, cluster }: Configuration): void {
  const isSet = {
    'cluster.nodes': cluster.nodes.length > 0,
    'cluster.join': cluster.join.length > 0,
    nodeId: nodeId !== 1,
  };
  const [name] = Object.entries(isSet).find(([, value]) => value) ?? [];
  if (name !== undefined)
    throw new UsageError(
      `dev --config runs a single node, but ${name} is for a cluster: use \`logboom server --config\``,
    );
}

async function run(
  io: CommandIo,
  configPath: string | undefined,
  flags: readonly string[],
  isDev: boolean,
): Promise<void> {
  const configuration = await readServerConfiguration(
    io,
    configPath,
    flags,
    isDev ? (givenFor) => devDefaults(givenFor, io) : undefined,
  );
  if (isDev && configPath !== undefined) refuseCluster(configuration);
  // The import is lazy, so that client commands start without loading the server.
  const { runNode } = await import('../../node/index.js');
  const context = makeContext(io, 'text');
  const code = await runNode(configuration, {
    onStarted: (node) => {
      if (isDev) void context.output.write(banner(context, node, configuration));
    },
  });
  if (code !== 0)
    throw Object.assign(new Error('the node did not stop cleanly; its log says why'), { code: 'STOP_FAILED' });
  if (isDev) await context.output.write('stopped; everything is on disk\n');
}

/** Lists every setting with its flag, wrapped like the rest of the help. */
function settingsHelp(settings: readonly SettingEntry[], command: Command): string {
  const help = command.createHelp();
  const width = command.configureOutput().getOutHelpWidth?.() ?? 80;
  const items = settings.map(({ flag, shortFlag, setting: { form, description, defaultText, isSwitch } }) => {
    const choices = /^\w+(, \w+)+$/.test(form);
    const isList = form.startsWith('some of ');
    const value = isSwitch ? ` [${isList ? 'list' : form}]` : ` <${choices ? 'word' : form}>`;
    const facts = [
      choices ? `one of ${form}` : isList ? form : '',
      defaultText === '' ? '' : `default: ${defaultText}`,
    ];
    const shown = facts.filter((fact) => fact !== '').join('; ');
    const text = help.boxWrap(shown === '' ? description : `${description} (${shown})`, width - 6);
    return `  ${[flag, shortFlag ?? []].flat().join(', ')}${value}\n      ${text.replaceAll('\n', '\n      ')}\n`;
  });
  return items.join('');
}

function banner(context: CommandContext, node: RunningNode, configuration: Configuration): string {
  const { palette, io } = context;
  const command = programName(io);
  const address = configuration.port === 7400 ? '' : ` --address ${node.addresses.advertised[0]}`;
  const replayed = node.replayedEntries > 0 ? `, ${node.replayedEntries} log entries replayed` : '';
  // The example must work as printed, so it uses the README only if there is one.
  const append = existsSync('README.md')
    ? `${command} append hello README.md${address}`
    : `echo 'hello, log' | ${command} append hello${address}`;
  const { grpc, http, links, api, kafka, postgres, syslog, lumberjack, fluent } = node.addresses;
  const rows = {
    gRPC: configuration.otlp.grpc ? `${grpc}, also for OTLP` : grpc,
    API: api && `${api}, also for OTLP and Loki push`,
    Kafka: kafka,
    SQL: postgres,
    syslog,
    Beats: lumberjack,
    Fluent: fluent,
    HTTP: `${http}/metrics, ${http}/readyz`,
    peers: links && `${links}, for other nodes that join`,
    data: node.isNewDirectory ? `${node.dataDirectory} (new)` : node.dataDirectory,
  };
  const table = formatFields(
    Object.entries(rows).flatMap(([name, text]) => (text ? [[name, text]] : [])),
    7,
  );
  const trials = [
    append,
    ...(api === undefined ? [] : [curlToTry(api)]),
    `${command} read hello --limit 5${address}`,
    `${command} tail hello${address}`,
  ];
  return `${palette.bold(`logboom ${node.version}`)}, ready in ${formatDuration(node.startMs)}${replayed}

  ${table.join('\n  ')}
${api === undefined ? '' : `\nOpen the console: ${palette.bold(api)}\n`}
Try, in another terminal:

  ${trials.join('\n  ')}

Ctrl-C stops the node.
`;
}
