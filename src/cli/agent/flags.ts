/** Converts the flags of `logboom agent` to settings. They pass the same checks as the configuration file. */
import { statSync } from 'node:fs';
import { homedir } from 'node:os';
import path from 'node:path';
import type { Command } from 'commander';
import { AgentConfiguration } from '../../collect/agent/config/configuration.js';
import { readSettings, type AgentSettings } from '../../collect/agent/config/settings.js';
import { isLogboomError } from '../../lib/base/errors.js';
import { nearestName } from '../../lib/base/suggest.js';
import { timeChoices, timeModes } from '../../lib/parsers/event-time/finder.js';
import { tracePresets } from '../../lib/parsers/traces.js';
import { ConfigField, FieldError } from '../../server/pipelines/field.js';
import { escapeGlob } from '../../server/pipelines/values.js';
import type { CommonOptions } from '../common/context.js';
import { setHint, UsageError } from '../common/failure.js';
import type { CommandIo } from '../common/io.js';

export interface AgentFlags extends CommonOptions {
  readonly topic?: string;
  readonly stateDir?: string;
  readonly config?: string;
  readonly group?: string;
  readonly allowPath?: readonly string[];
  readonly name?: string;
  readonly label?: readonly string[];
  readonly exclude?: readonly string[];
  readonly encoding?: string;
  readonly parser?: string;
  readonly multiline?: readonly string[];
  readonly recordsField?: string;
  readonly time?: string;
  readonly timeZone?: string;
  readonly containers?: boolean;
  readonly journald?: boolean;
  readonly journaldDirectory?: string;
  readonly dockerSocket?: string;
  readonly maxOpenFiles?: string;
  readonly maxCpu?: string;
  readonly maxBandwidth?: string;
  readonly metrics?: string;
  readonly logLevel?: string;
  readonly logFile?: string;
  readonly dryRun?: boolean;
  readonly pipeline?: string;
}

/** The flags whose names differ from the keys of their settings. */
const flagNames: Readonly<Record<string, string>> = {
  allowedPaths: '--allow-path',
  labels: '--label',
  openFiles: '--max-open-files',
  cpu: '--max-cpu',
  bandwidth: '--max-bandwidth',
  level: '--log-level',
  file: '--log-file',
  zone: '--time-zone',
  paths: 'a glob',
  journald: '--journald-directory',
  tls: '--tls-cert, --tls-key',
};

/** A flag wins over a variable, a variable over the file, and the file over the default. @throws UsageError */
export function configurationOf(
  io: CommandIo,
  command: Command,
  globs: readonly string[],
  topic?: string,
): AgentConfiguration {
  const { env } = io;
  const flags = command.opts<AgentFlags>();
  const { tlsCa: caFile, tlsCert: certFile, tlsKey: keyFile, tlsServerName: serverName } = flags;
  const isTls = flags.tls === true || (caFile ?? certFile ?? keyFile ?? serverName) !== undefined;
  const data = {
    address: command.getOptionValueSource('address') === 'cli' || env['LOGBOOM_ADDRESS'] ? flags.address : undefined,
    tokenFile: flags.tokenFile,
    allowPlaintextToken: flags.allowPlaintextToken,
    tls: isTls ? { caFile, certFile, keyFile, serverName } : undefined,
    stateDir: flags.stateDir,
    name: flags.name,
    group: flags.group,
    metrics: flags.metrics,
    labels: labelsOf(flags.label ?? []),
    allowedPaths: flags.allowPath,
    limits: { openFiles: flags.maxOpenFiles, cpu: flags.maxCpu, bandwidth: flags.maxBandwidth },
    containers: { dockerSocket: flags.dockerSocket },
    log: { level: flags.logLevel, file: flags.logFile, format: flags.output === 'json' ? 'json' : undefined },
    pipelines: pipelinesOf(flags, globs, flags.topic ?? topic),
  };
  const place = { directory: process.cwd(), home: homeOf(env) };
  const stateHome = env['XDG_STATE_HOME'] || path.join(place.home, '.local', 'state');
  const defaults = { stateDir: path.resolve(stateHome, 'logboom-agent'), nodeName: env['NODE_NAME'] || undefined };
  try {
    return new AgentConfiguration(flags.config, readSettings(new ConfigField(data), place), {
      ...defaults,
      home: place.home,
    });
  } catch (error) {
    if (!(error instanceof FieldError)) throw error;
    throw new UsageError(`${flagOf(error)}: ${error.problem}`);
  }
}

function flagOf({ path: steps }: FieldError): string {
  const keys = steps.filter((step) => typeof step === 'string');
  const isSection = (key: string): boolean => ['pipelines', 'files', 'limits', 'containers', 'log'].includes(key);
  const inner = keys[0] === 'pipelines' ? keys.find((each) => each === 'zone' || each === 'recordsField') : undefined;
  const key = inner ?? keys.find((each) => !isSection(each)) ?? 'parser';
  const flag = flagNamed(key);
  return key === 'labels' ? [flag, ...keys.slice(1)].join(' ') : flag;
}

function flagNamed(key: string): string {
  return flagNames[key] ?? `--${key.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
}

function homeOf(env: CommandIo['env']): string {
  try {
    return env['HOME'] || homedir();
  } catch {
    // A container's user may have no home.
    return '/';
  }
}

function labelsOf(given: readonly string[]): object {
  const labels = new Map<string, string>();
  for (const text of given) {
    const at = text.indexOf('=');
    if (at < 1) throw new UsageError(`--label: "${text}" is not KEY=VALUE, such as env=prod`);
    const key = text.slice(0, at);
    if (labels.has(key)) throw new UsageError(`--label: the key ${key} is given twice`);
    labels.set(key, text.slice(at + 1));
  }
  return Object.fromEntries(labels);
}

function pipelinesOf(flags: AgentFlags, globs: readonly string[], topic: string | undefined): object[] {
  const { exclude, encoding, containers = false, journald = false } = flags;
  if (globs.length === 0) {
    const forFiles = [
      'exclude',
      'encoding',
      ...(containers || journald
        ? []
        : (['topic', 'parser', 'multiline', 'recordsField', 'time', 'timeZone'] as const)),
    ] as const;
    const unused = forFiles.find((name) => flags[name] !== undefined);
    if (unused) throw new UsageError(`${flagNamed(unused)} needs files: give a glob, such as '/var/log/app/*.log'`);
    if (!containers && !journald) return [];
  }
  const meant = topic === undefined ? nearestName(globs[0] ?? '', ['status', 'list']) : undefined;
  if (meant !== undefined) throw new UsageError(`unknown command ${globs[0]}; did you mean ${meant}?`);
  if (topic === undefined)
    throw new UsageError(
      `${globs[0] ?? (containers ? '--containers' : '--journald')} needs a topic: give --topic NAME`,
    );
  const parsing = { parser: parserOf(flags), multiline: multilineOf(flags.multiline), time: timeOf(flags) };
  const files = { paths: globs.map(globOf), exclude, encoding };
  return [
    ...(globs.length > 0 ? [{ name: 'files', topic, files, ...parsing }] : []),
    ...(containers ? [{ name: 'containers', topic, containers: 'all', ...parsing }] : []),
    ...(journald ? [{ name: 'journald', topic, journald: { directory: flags.journaldDirectory }, ...parsing }] : []),
  ];
}

function parserOf({ parser, recordsField }: AgentFlags): string | object | undefined {
  if (recordsField === undefined) return parser;
  if (parser === undefined || parser.toLowerCase() === 'json') return { json: { recordsField } };
  throw new UsageError(`--records-field is for JSON, and cannot be used with --parser ${parser}`);
}

/** A mistyped mode must not pass for the name of a field, so only a pipeline can name one. */
function timeOf({ time: mode, timeZone: zone }: AgentFlags): object | undefined {
  if (mode !== undefined && !timeChoices.some((known) => known === mode.toLowerCase()))
    throw new UsageError(
      `--time: "${mode}" is not ${timeModes.join(', ')} or none; a pipeline in --config can name a field`,
    );
  return (mode ?? zone) === undefined ? undefined : { mode, zone };
}

/** A mistyped preset is a valid pattern too, which would join a whole file into one record. */
function multilineOf(flags: readonly string[] = []): string[] | object | undefined {
  const isPreset = (name: string): boolean => tracePresets.some((preset) => preset === name.toLowerCase());
  const namesIn = (given: string): string[] => given.match(/\w[\w-]*/g) ?? [];
  const isList = (given: string): boolean =>
    /^[\w\s,;|+[\]"']+$/.test(given) && /\w/.test(given) && namesIn(given).every(isPreset);
  if (flags.length > 0 && flags.every(isList)) return flags.flatMap(namesIn);
  // As with other flags, the last one counts.
  const given = flags.at(-1);
  if (given === undefined) return undefined;
  if (given === '' || isList(given)) return namesIn(given);
  const isWords = /^[a-z]+$|^\[?[a-z][\w-]*(?: *, *[a-z][\w-]*)+\]?$/i.test(given);
  if (!isWords) return { start: given };
  const unknown = namesIn(given).find((name) => !isPreset(name));
  throw new UsageError(`--multiline: "${unknown}" is not java, python or go; write a pattern as '^${given}'`);
}

/** A file that exists is meant literally, also if its name has brackets. */
function globOf(argument: string): string {
  if (argument === '-') throw new UsageError('the agent reads files; for standard input use `logboom append TOPIC -`');
  const kind = pathKindOf(argument);
  if (kind === 'directory')
    throw new UsageError(`${argument} is a directory; name its files, as in '${path.join(argument, '*.log')}'`);
  return kind === 'file' ? escapeGlob(argument) : argument;
}

export function pathKindOf(name: string): 'file' | 'directory' | 'other' | undefined {
  try {
    const stats = statSync(name);
    return stats.isFile() ? 'file' : stats.isDirectory() ? 'directory' : 'other';
  } catch {
    return undefined;
  }
}

/** The usual hint for an invalid configuration is about the server's. */
export async function withAgentHint<Result>(action: () => Promise<Result>): Promise<Result> {
  try {
    return await action();
  } catch (error) {
    if (isLogboomError(error, 'CONFIGURATION_INVALID'))
      setHint(error, 'See docs/send/agent.md and `logboom agent --help`.');
    throw error;
  }
}

/** The token of LOGBOOM_TOKEN wins over the file's `tokenFile`. */
export function connectionOf(flags: AgentFlags, settings: AgentSettings): CommonOptions {
  const { address = flags.address, tls, allowPlaintextToken } = settings;
  const tokenFile = flags.token === undefined ? settings.tokenFile : flags.tokenFile;
  const tlsFlags = { tlsCa: tls?.caFile, tlsCert: tls?.certFile, tlsKey: tls?.keyFile, tlsServerName: tls?.serverName };
  const given = Object.entries({ tokenFile, allowPlaintextToken, ...tlsFlags }).filter(
    ([, value]) => value !== undefined,
  );
  return { ...flags, address, tls: tls !== undefined, ...Object.fromEntries(given) };
}
