/** Implements the subcommands of `logboom ingest-rules`. */
import { stringify } from 'yaml';
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { LineReader } from '../../lib/content/line-reader.js';
import { redactionWarnings } from '../../server/pipelines/redaction-warnings.js';
import { readYamlDocuments } from '../../server/pipelines/yaml-file.js';
import { appliesTo, type RuleSet } from '../../services/ingest-rules/rule-set.js';
import { trialOf, type TriedLine } from '../../services/ingest-rules/trial.js';
import { readRuleSet } from '../../services/ingest-rules/written.js';
import { printEscaped } from '../alerts/views.js';
import { withClient, type CommandContext, type CommonOptions } from '../common/context.js';
import { CommandError, setHint, UsageError } from '../common/failure.js';
import { readFileArgument } from '../common/file-argument.js';
import { escapeControls, formatTime } from '../common/format.js';
import { fileSource, streamSource } from '../input/sources.js';
import { oldAgentsWarning } from './old-agents.js';

export interface RuleOptions extends CommonOptions {
  readonly topic?: string;
  readonly label?: readonly string[];
  readonly resetTopics?: boolean;
}

type Action = (context: CommandContext, args: readonly string[], options: RuleOptions) => Promise<void>;

/** This matches the server's default of `limits.recordBytes`. */
const lineBytesMax = 2 ** 20;

const notAllWriters =
  'its masks do not cover the agent, Kafka, gRPC appends or HTTP with a producer_id; add `allWriters: true` so that they do';

const fewerFields =
  'its drops and routes see no logfmt, no items of arrays and no `message` that became the line, as in 0.4.0; change the `where` of a drop (or a route, if no drop has one), or rename the set';

/** A file has a list under `rules`, a bare list, or one set. */
async function readFiles(
  files: readonly string[],
  { io }: CommandContext,
): Promise<{ set: RuleSet; written: object }[]> {
  const names = new Set<string>();
  const all = [];
  try {
    for (const file of new Set(files)) {
      const { name, bytes } = await readFileArgument(file, io);
      const read = readYamlDocuments(name, bytes, 'rule set', (root) => {
        const list = root.isMap && Object.hasOwn(root.value as object, 'rules') ? root.fields(['rules']).rules : root;
        const items = list?.value === null ? [] : (list?.items() ?? []);
        return items.map((item) => ({ set: readRuleSet(item, names), written: item.value as object }));
      }).flat();
      if (read.length === 0) throw new LogboomError('CONFIGURATION_INVALID', `${name} has no rule set`);
      all.push(...read);
    }
  } catch (error) {
    if (isLogboomError(error)) setHint(error, 'See `logboom ingest-rules apply --help`.');
    throw error;
  }
  for (const { name, drop, mask } of all.map(({ set }) => set))
    for (const warning of redactionWarnings({ mask, drop: drop.filter((rule) => typeof rule === 'string') }))
      io.stderr.write(`warning: rule set ${name}: ${escapeControls(warning)}\n`);
  return all;
}

function requireEverywhere(context: CommandContext, pendingNodes: readonly number[]): void {
  if (pendingNodes.length === 0) return context.note('in force on all nodes');
  throw new CommandError(
    'INGEST_RULES_UNAVAILABLE',
    `the change is stored, but these nodes have not confirmed it: ${pendingNodes.join(', ')}`,
    'A stopped node loads the rules before it writes. One that is cut off keeps its earlier rules: see `logboom status`.',
  );
}

export const apply: Action = async (context, files, options) => {
  const read = await readFiles(files, context);
  for (const { name, mask, allWriters } of read.map(({ set }) => set))
    if (mask.length > 0 && !allWriters) context.io.stderr.write(`warning: rule set ${name}: ${notAllWriters}\n`);
  const sets = read.map(({ written }) => written);
  const { signal } = context;
  const { changes, pendingNodes, stored, oldAgents } = await withClient(options, async (client) => ({
    ...(await client.ingestRules.apply(sets, { resetTopics: options.resetTopics, signal })),
    // The list only serves a warning, so its failure must not hide that the rules are stored.
    stored: await client.ingestRules.list({ signal }).catch(() => []),
    oldAgents: read.some(({ set }) => set.allWriters) ? await oldAgentsWarning(client, signal) : undefined,
  }));
  if (oldAgents !== undefined) context.io.stderr.write(`warning: ${oldAgents}\n`);
  for (const { name, seesFewerFields } of stored)
    if (seesFewerFields && changes.some((change) => change.name === name))
      context.io.stderr.write(`warning: rule set ${name}: ${fewerFields}\n`);
  for (const { name, change } of changes)
    await printEscaped(context, { name, change, pendingNodes }, [`rule set ${name}: ${change}`]);
  requireEverywhere(context, pendingNodes);
};

export const remove: Action = async (context, [name = ''], options) => {
  const { pendingNodes } = await withClient(options, ({ ingestRules }) =>
    ingestRules.delete(name, { signal: context.signal }),
  );
  await printEscaped(context, { name, change: 'deleted', pendingNodes }, [`rule set ${name}: deleted`]);
  requireEverywhere(context, pendingNodes);
};

export const show: Action = async (context, [name], options) => {
  const all = await withClient(options, ({ ingestRules }) => ingestRules.list({ signal: context.signal }));
  const sets = all.filter((set) => name === undefined || set.name === name);
  if (name !== undefined && sets.length === 0)
    throw new LogboomError('INGEST_RULES_NOT_FOUND', `there is no set of ingest rules ${JSON.stringify(name)}`);
  if (sets.length === 0) context.note('no ingest rules; see `logboom ingest-rules apply --help`');
  for (const set of sets) {
    const { version, changedUnixMs, changedBy, routedTopics, definition } = set;
    await printEscaped(context, set, [
      `# version ${version}, ${formatTime(changedUnixMs)}${changedBy && `, by ${changedBy}`}`,
      ...(set.seesFewerFields ? [`# ${fewerFields}`] : []),
      ...(routedTopics.length > 0 ? [`# counted against maxTopics: ${routedTopics.join(', ')}`] : []),
      ...stringify([JSON.parse(definition)], { lineWidth: 0, singleQuote: true })
        .trimEnd()
        .split('\n'),
    ]);
  }
};

function labelOf(text: string): [string, string] {
  const at = text.indexOf('=');
  if (at < 1) throw new UsageError('--label must be KEY=VALUE, as in --label team=shop');
  return [text.slice(0, at), text.slice(at + 1)];
}

function linesOf({ rules, stored }: TriedLine, line: Buffer): string[] {
  if (stored === undefined) return [`(dropped by ${rules.join()}) ${line.toString()}`];
  const labels = Object.entries(stored.labels).map(([key, value]) => ` ${key}=${value}`);
  return [`${stored.topic}${labels.join('')}: ${stored.value}`, ...stored.marks.map((mark) => `  (${mark})`)];
}

export const tryLines: Action = async (context, [file = '', sample = '-'], options) => {
  if (file === '-' && sample === '-')
    throw new UsageError('only one of the rules and the sample can be standard input');
  const sets = (await readFiles([file], context)).map(({ set }) => set);
  const topic = options.topic ?? sets[0]?.topics[0]?.replace('*', 'example') ?? '';
  if (!sets.some((set) => appliesTo(set, topic)))
    throw new UsageError(`no rule set of the file applies to topic ${topic}`);
  const tryLine = trialOf(sets, topic, [...new Map(options.label?.map(labelOf))]);
  const counts = new Map<string, number>();
  for (const set of sets)
    for (const kind of ['drop', 'mask', 'route'] as const)
      for (const index of set[kind].keys()) counts.set(`${set.name} ${kind}[${index}]`, 0);
  const source =
    sample === '-' ? streamSource('standard input', context.io.stdin, false) : await fileSource(sample, false);
  const reader = new LineReader({ lineBytesMax });
  let total = 0;
  const take = (): Promise<void> => {
    total += 1;
    if (reader.oversizeBytes > 0)
      throw new UsageError(`line ${total} of ${source.name} is longer than 1MiB; leave it out`);
    const line = reader.buffer.subarray(reader.start, reader.end);
    const tried = tryLine(line);
    const { rules, stored } = tried;
    for (const rule of rules) counts.set(rule, (counts.get(rule) ?? 0) + 1);
    return printEscaped(
      context,
      { line: total, dropped: stored === undefined, ...stored, rules },
      linesOf(tried, line),
    );
  };
  for await (const chunk of source.chunks(context.signal)) for (reader.push(chunk); reader.next();) await take();
  if (reader.settle()) while (reader.next()) await take();
  if (reader.finish()) await take();
  for (const [rule, count] of counts) context.note(`${rule}: ${count} of ${total} lines`);
};
