/** Puts a configuration together: a flag wins over a variable, a variable over the file, the file over the default. */
import { parseDocument } from 'yaml';
import { LogboomError } from '../../lib/base/errors.js';
import { findViolations } from './validation.js';
import { partOfMachine, sizedDefaults } from './sizing.js';
import { settingEntries, type SettingEntry, type Configuration } from './settings.js';
import { nearestName } from '../../lib/base/suggest.js';
import type { Machine } from '../../lib/platform/container.js';

export interface ConfigurationSources {
  /** A configuration file, YAML or JSON; `path` is for messages. */
  readonly file?: { readonly path: string; readonly text: string } | undefined;
  /** The environment variables. Those that do not begin with `LOGBOOM_` are ignored. */
  readonly environment?: Readonly<Record<string, string | undefined>> | undefined;
  /** The command-line arguments, such as `--port=1` or `--port 1`. */
  readonly flags?: readonly string[] | undefined;
  /** Returns flags that count only for settings that no other source has. `givenFor` takes a flag's name, such as `--port`. */
  readonly defaults?: ((givenFor: (flag: string) => unknown) => readonly string[]) | undefined;
  /** The machine that defaults are fitted to. Without it, they are those for two cores. */
  readonly machine?: Machine | undefined;
  /** Expands `~` in each path. */
  readonly expandPath?: ((path: string) => string) | undefined;
}

export interface LoadedConfiguration {
  readonly configuration: Configuration;
  /** Where each setting that is not a default came from: `--port`, `LOGBOOM_PORT` or the file's path. */
  readonly origins: ReadonlyMap<string, string>;
}

/** Variables of the same prefix that belong to the client, the command line and the tests. */
const otherVariables = [
  'LOGBOOM_ADDRESS',
  'LOGBOOM_CACHE',
  'LOGBOOM_CONFIG',
  'LOGBOOM_OUTPUT',
  'LOGBOOM_PEERS_CACHE',
  'LOGBOOM_RUNTIME_TUNING',
  'LOGBOOM_TLS_CA',
  'LOGBOOM_TLS_CERT',
  'LOGBOOM_TLS_KEY',
  'LOGBOOM_TOKEN',
  'LOGBOOM_TOKEN_FILE',
  'LOGBOOM_USE_PROXY',
];
const otherPrefixes = ['LOGBOOM_CI_', 'LOGBOOM_TEST_', 'LOGBOOM_BENCH_'];

const byKey = new Map(settingEntries.map((entry) => [entry.key, entry]));
const byFlag = new Map(
  settingEntries.flatMap((entry) => [entry.flag, entry.shortFlag ?? []].flat().map((flag) => [flag, entry] as const)),
);
const byVariable = new Map(settingEntries.map((entry) => [entry.variable, entry]));
const sections = new Set(
  settingEntries.flatMap(({ key }) => (key.includes('.') ? [key.slice(0, key.indexOf('.'))] : [])),
);

interface Given {
  readonly value: unknown;
  readonly origin: string;
}

/** @throws LogboomError CONFIGURATION_INVALID naming every setting that is unknown, malformed or contradictory */
export function loadConfiguration(sources: ConfigurationSources = {}): LoadedConfiguration {
  const problems: string[] = [];
  const given = new Map<string, Given>();
  if (sources.file) readFile(sources.file, given, problems);
  readEnvironment(sources.environment ?? {}, given, problems);
  readFlags(sources.flags ?? [], given, problems);
  const defaults = new Map<string, Given>();
  readFlags(sources.defaults?.((flag) => given.get(byFlag.get(flag)?.key ?? '')?.value) ?? [], defaults, problems);
  for (const [key, value] of defaults) if (!given.has(key)) given.set(key, value);

  const values = new Map<string, unknown>();
  for (const entry of settingEntries) {
    const value = valueOf(entry, given.get(entry.key), problems);
    const isPath = entry.setting.isPath && typeof value === 'string';
    values.set(entry.key, isPath && sources.expandPath ? sources.expandPath(value) : value);
  }
  refuse(problems);
  const whole = sources.machine ?? { cores: 2, installedBytes: Infinity };
  const machine = partOfMachine(whole, values.get('nodesOnMachine') as number);
  const limitBytes = (values.get('memoryBytes') as number | undefined) ?? machine.limitBytes;
  for (const [key, value] of sizedDefaults({ ...machine, limitBytes }, (each) => values.get(each) as number))
    if (!given.has(key)) values.set(key, value);
  const configuration = withoutListOfItself(nest(values));
  refuse(
    findViolations(configuration).map(({ keys, message }) => {
      const origins = keys.map((key) => `${key} ${given.has(key) ? `by ${given.get(key)?.origin}` : 'is the default'}`);
      return `${message} (${origins.join(', ')})`;
    }),
  );
  return { configuration, origins: new Map([...given].map(([key, { origin }]) => [key, origin])) };
}

/**
 * A node that is alone in a list for auto-join runs as a single node. It trims without snapshots, and gets replicas
 * when others join.
 */
function withoutListOfItself(configuration: Configuration): Configuration {
  const { cluster, nodeId } = configuration;
  const isAlone = cluster.autoJoin && cluster.nodes.every(({ id }) => id === nodeId) && cluster.nodes.length === 1;
  return isAlone ? { ...configuration, cluster: { ...cluster, nodes: [] } } : configuration;
}

function refuse(problems: readonly string[]): void {
  if (problems.length === 0) return;
  const shown = problems.slice(0, 20);
  const more = problems.length - shown.length;
  const text = more > 0 ? [...shown, `and ${more} more`] : shown;
  throw new LogboomError(
    'CONFIGURATION_INVALID',
    text.length === 1 ? `${text[0]}` : `the configuration has ${problems.length} errors:\n  ${text.join('\n  ')}`,
    { facts: { problems: problems.length } },
  );
}

function valueOf(entry: SettingEntry, given: Given | undefined, problems: string[]): unknown {
  if (!given) return entry.setting.default;
  const result = entry.setting.schema.safeParse(given.value);
  if (result.success) return result.data;
  const issue = result.error.issues[0];
  const what = issue?.code === 'custom' ? issue.message : `is not a value of the form: ${entry.setting.form}`;
  problems.push(`${entry.key}: ${showAs(entry, given.value)} ${what} (set by ${given.origin})`);
  return entry.setting.default;
}

function showAs(entry: SettingEntry | undefined, value: unknown): string {
  return entry?.setting.isSecret ? 'its value' : show(value);
}

function show(value: unknown): string {
  const text = JSON.stringify(value) ?? String(value);
  return text.length > 100 ? `${text.slice(0, 100)}...` : text;
}

function unknownName(kind: string, written: string, known: Iterable<string>): string {
  // The prefix that all variables share must not count as similarity.
  const prefix = kind === 'variable' ? 'LOGBOOM_' : '';
  const likely = nearestName(
    written.slice(prefix.length),
    [...known].map((name) => name.slice(prefix.length)),
  );
  const near = likely === undefined ? undefined : `${prefix}${likely}`;
  return `${kind} ${show(written).slice(1, -1)} is unknown${near === undefined ? '' : `; did you mean ${near}?`}`;
}

function readFile({ path, text }: { path: string; text: string }, given: Map<string, Given>, problems: string[]): void {
  let content: unknown;
  try {
    // Text copied from a web page has no-break spaces, which look like the spaces that YAML needs around a name.
    const plain = text.replaceAll(/^[ \u00a0]*[\w.]+:\u00a0*/gm, (start) => start.replaceAll('\u00a0', ' '));
    const document = parseDocument(plain, { uniqueKeys: true });
    const error = document.errors[0];
    if (error) throw error;
    content = document.toJS({ maxAliasCount: 10 });
  } catch (error) {
    const detail = error instanceof Error ? (error.message.split('\n')[0] ?? '').replace(/:$/, '') : String(error);
    problems.push(`${path} is neither YAML nor JSON: ${detail}`);
    return;
  }
  if (content === null || content === undefined) return;
  if (!isObject(content)) {
    problems.push(`${path} does not hold settings but ${Array.isArray(content) ? 'a list' : show(content)}`);
    return;
  }
  collect(content, '', path, given, problems);
}

function collect(
  node: Record<string, unknown>,
  prefix: string,
  path: string,
  given: Map<string, Given>,
  problems: string[],
): void {
  for (const [name, value] of Object.entries(node)) {
    const key = `${prefix}${name}`;
    if (byKey.has(key)) {
      if (given.has(key)) problems.push(`${key} is set twice in ${path}`);
      if (typeof value === 'string' && value.includes('\ufffd'))
        problems.push(
          `${key}: ${showAs(byKey.get(key), value)} has bytes that are not UTF-8; open ${path} and save it as UTF-8`,
        );
      // Null, which YAML also writes as `~`, leaves the default. But a template's missing value must not move the data,
      // switch off tokens or TLS, or make a member of a cluster a node of its own.
      if (value !== null || key === 'cluster.nodes' || key === 'cluster.join') given.set(key, { value, origin: path });
      else if (byKey.get(key)?.setting.isPath)
        problems.push(
          `${key} has no value in ${path} (~ alone is null in YAML): leave it out, or write ~/ for the home directory`,
        );
    } else if (sections.has(key)) {
      if (isObject(value)) collect(value, `${key}.`, path, given, problems);
      else if (value !== null) problems.push(`${key} in ${path} is a section of settings, not ${show(value)}`);
    } else {
      problems.push(`${unknownName('setting', key, byKey.keys())} (in ${path})`);
    }
  }
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

function readEnvironment(
  environment: Readonly<Record<string, string | undefined>>,
  given: Map<string, Given>,
  problems: string[],
): void {
  for (const [name, value] of Object.entries(environment)) {
    if (!name.startsWith('LOGBOOM_') || value === undefined || isServiceLink(name, environment)) continue;
    const entry = byVariable.get(name);
    if (entry) given.set(entry.key, { value, origin: name });
    else if (!otherVariables.includes(name) && !otherPrefixes.some((prefix) => name.startsWith(prefix))) {
      problems.push(unknownName('variable', name, byVariable.keys()));
    }
  }
}

function readFlags(flags: readonly string[], given: Map<string, Given>, problems: string[]): void {
  const seen = new Set<string>();
  for (let index = 0; index < flags.length; index++) {
    const argument = flags[index] ?? '';
    const equals = argument.indexOf('=');
    const name = equals < 0 ? argument : argument.slice(0, equals);
    const entry = byFlag.get(name);
    if (!entry) {
      problems.push(
        name.startsWith('--') ? unknownName('flag', name, byFlag.keys()) : `argument ${show(name)} is not a flag`,
      );
      // A following argument without dashes is the unknown flag's value.
      if (equals < 0 && name.startsWith('--') && !(flags[index + 1] ?? '--').startsWith('--')) index++;
      continue;
    }
    if (seen.has(entry.flag)) problems.push(`flag ${name} is given twice`);
    seen.add(entry.flag);
    let value: string | boolean | undefined;
    if (equals >= 0) value = argument.slice(equals + 1);
    else if (entry.setting.isSwitch && (flags[index + 1] ?? '--').startsWith('--')) value = true;
    else value = flags[++index];
    if (value === undefined) problems.push(`flag ${name} needs a value (${entry.setting.form})`);
    else given.set(entry.key, { value, origin: name });
  }
}

function nest(values: ReadonlyMap<string, unknown>): Configuration {
  const root: Record<string, unknown> = {};
  for (const [key, value] of values) {
    const [section, name] = key.includes('.') ? (key.split('.') as [string, string]) : [undefined, key];
    if (section === undefined) root[name] = value;
    else ((root[section] ??= {}) as Record<string, unknown>)[name] = value;
  }
  // The table is the type's only source: every key was set from its setting's schema or default.
  return root as unknown as Configuration;
}

/** Kubernetes puts these variables into every pod, for each Service of its namespace. */
const serviceLink = /_(SERVICE_HOST|SERVICE_PORT(_[A-Z0-9_]+)?|PORT_\d+_(TCP|UDP|SCTP)(_PROTO|_PORT|_ADDR)?)$/;

/**
 * A Service named `logboom` or `logboom-http` brings `LOGBOOM_PORT` or `LOGBOOM_HTTP_PORT`, which are settings as well.
 * There the value, `tcp://10.0.0.1:7400`, and the Service's other variables show that no user has set it.
 */
export function isServiceLink(name: string, environment: Readonly<Record<string, string | undefined>>): boolean {
  if (serviceLink.test(name)) return true;
  if (!name.endsWith('_PORT') || !/^(tcp|udp|sctp):\/\//.test(environment[name] ?? '')) return false;
  return environment[name.replace(/_PORT$/, '_SERVICE_HOST')] !== undefined;
}
