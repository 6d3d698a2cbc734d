/** Implements the subcommands of `logboom erase`. */
import { setTimeout as sleep } from 'node:timers/promises';
import { isLogboomError, type Erasure, type ErasurePreview, type LogboomClient } from '../../client/index.js';
import { LogboomError } from '../../lib/base/errors.js';
import { auditTopics, sampleTopic, stateStreamOf } from '../../lib/base/shards.js';
import type { Action } from '../common/action.js';
import { ask, asksBeforeDeleting, canAsk } from '../common/ask.js';
import { toJsonLine, type CommandContext } from '../common/context.js';
import { CommandError, setHint, UsageError } from '../common/failure.js';
import { escapeControls, formatTime, plural } from '../common/format.js';
import { suggestName } from '../common/stream-names.js';
import { isGlob, topicNames } from '../search/logql.js';
import { expandGlobs } from '../search/run-search.js';
import {
  compactedText,
  erasureListText,
  exportsText,
  inStatesText,
  leftOutText,
  leftoversText,
  othersText,
  previewJson,
  previewText,
  statesText,
} from './views.js';

interface EraseFlags {
  readonly topic?: string;
  readonly since?: number;
  readonly until?: number;
  readonly yes?: boolean;
  readonly dryRun?: boolean;
  readonly wait?: boolean;
}

type EraseAction = Action<EraseFlags>;

const pollMs = 500;
const bytesGone = 'no node and no snapshot has the bytes';
const noMatchHint =
  'Nothing matched. Check the topic and the times. |= looks only at lines: for a label or an attribute, write |= everywhere "TEXT". ' +
  'If the records were deleted or have expired, `logboom erase purge TOPIC` removes their bytes.';

const viewsHint =
  'An erasure does not change dashboards and saved searches. Look for the text in all their versions with `logboom dashboard history -o json`. Only deleting one removes its earlier versions.';

const samplesHint = `An erasure does not change the results of recording rules, whose labels may have the text. Look for it in Prometheus, and in the topic ${sampleTopic}.`;

const erasureWarning =
  'An erasure deletes the older snapshots of the partitions with matches or alerts. ' +
  'Afterwards `logboom topic recover` cannot undo earlier deletions there, of any topic.';
const purgeWarning =
  'A purge deletes the older snapshots of every partition. Afterwards `logboom topic recover` cannot undo any earlier deletion, of any topic.';

const nanosOf = (ms: number | undefined): bigint | undefined =>
  ms === undefined ? undefined : BigInt(Math.round(ms)) * 1_000_000n;

export const erase: EraseAction = (client, ...given) =>
  eraseMatches(client, ...given).catch(async (error: unknown) => {
    if (isLogboomError(error, 'STREAM_NOT_FOUND')) {
      const advice = (await suggestName(client, error, 'topic')) ?? 'See `logboom topic list`.';
      setHint(error, `${advice} If the topic was deleted, \`logboom erase purge NAME\` removes its bytes.`);
    }
    throw error;
  });

const eraseMatches: EraseAction = async (client, context, [query = ''], flags) => {
  const { io, output, signal } = context;
  const { since, until } = flags;
  if (since !== undefined && until !== undefined && since > until)
    throw new UsageError(`--since (${formatTime(since)}) is not before --until (${formatTime(until)})`);
  if (!flags.yes && !flags.dryRun && !canAsk(io)) {
    throw new UsageError(
      'there is no terminal to ask on, and nothing was erased',
      'See what would be erased with --dry-run, and then give --yes.',
    );
  }
  const topics = flags.topic === undefined ? undefined : await topicsOf(client, context, flags.topic);
  const times = { startNanos: nanosOf(flags.since), endNanos: nanosOf(flags.until) };
  // The search has no deadline unless the user gives one.
  const options = { topics, ...times, signal, deadlineMs: flags.givenDeadlineMs };
  const [{ keptWhole, ofStates }] = await Promise.all([
    nameLeftTopics(client, context, topics),
    nameExports(client, context),
    nameSamples(client, context),
  ]);
  const checked = <Found extends Matches>(found: Found): Found => {
    checkTopics(context, found, topics !== undefined);
    const matched = found.topics.filter(({ records }) => records !== 0).map(({ topic }) => topic);
    const compacted = matched.filter((topic) => keptWhole.has(topic));
    if (compacted.length > 0) context.note(compactedText(compacted));
    const needed = matched.filter((topic) => ofStates.has(topic));
    if (needed.length > 0) context.note(inStatesText(needed));
    return found;
  };
  if (flags.dryRun) {
    const preview = checked(await client.erasures.preview(query, options));
    if (preview.records !== 0) context.note(erasureWarning);
    return output.write(context.format === 'json' ? previewJson(preview) : previewText(preview));
  }
  // With --yes there are no samples: the output of a script may well be logged.
  const confirmed = flags.yes
    ? undefined
    : await confirm(context, checked(await client.erasures.preview(query, options)));
  const erasure = await client.erasures.erase(query, { ...options, scopeToken: confirmed?.scopeToken });
  if (confirmed === undefined) checked(erasure);
  const what = erasure.records === undefined ? 'the matches' : plural(erasure.records, 'record');
  // A user who has mistyped the query must not be told that the secret is gone.
  const isMiss = erasure.records === 0 && erasure.remains.length === 0;
  if (isMiss) context.note(noMatchHint);
  else if (confirmed === undefined) context.note(erasureWarning);
  const done = isMiss ? 'nothing matched, so nothing was removed' : outcomeOf(erasure);
  if (erasure.others !== undefined) context.note(othersText(erasure.others));
  // The records are hidden by now, so a server that cannot list views must not fail the command.
  const views = await client.views.list({ signal }).catch(() => []);
  if (views.length > 0) context.note(viewsHint);
  await report(client, context, erasure, { begun: `hid ${what}`, done, wait: flags.wait, isRemoving: !isMiss });
};

/** Exported files outlive their records, so even an erasure without a match may leave the text there. */
async function nameExports(client: LogboomClient, context: CommandContext): Promise<void> {
  // An erasure is urgent, so it waits only briefly for the coordinator of exports.
  const exports = await client.exports.list({ signal: context.signal, deadlineMs: 5000 }).catch(() => []);
  if (exports.length > 0) context.note(exportsText(exports));
}

async function nameSamples(client: LogboomClient, context: CommandContext): Promise<void> {
  const { signal } = context;
  const listed = await client.alerts.rules({ withoutAlerts: true, signal, deadlineMs: 5000 }).catch(() => undefined);
  if (listed?.groups.some(({ rules }) => rules.some(({ rule }) => rule?.record))) context.note(samplesHint);
}

/**
 * A topic is hidden while it is recovered, but has records on the disks. A snapshot may have the text in a form that no query finds.
 * Returns the topics that keep all records, as compacted ones do, and both streams of each replicated state.
 */
async function nameLeftTopics(
  client: LogboomClient,
  context: CommandContext,
  named: readonly string[] = [],
): Promise<{ keptWhole: Set<string>; ofStates: Set<string> }> {
  const snapshots: string[] = [];
  const keptWhole = new Set<string>();
  const ofStates = new Set<string>();
  try {
    for await (const { name, shards } of client.topics.list({ signal: context.signal, deadlineMs: 5000 })) {
      const state = stateStreamOf(name);
      if (state !== undefined) ofStates.add(state).add(name);
      if (state !== undefined && shards[0]?.nextSeq && !named.includes(name)) snapshots.push(name);
      if (shards[0]?.keepAll) keptWhole.add(name);
      if (shards[0]?.recovering)
        context.note(
          `${escapeControls(name)} is being recovered, and is not searched. Repeat the erasure when that is finished.`,
        );
    }
  } catch (error) {
    if (!isLogboomError(error)) throw error;
  }
  if (snapshots.length > 0) context.note(statesText(snapshots));
  return { keptWhole, ofStates };
}

/** The bytes of the text are not gone while another record has it. */
function outcomeOf({ others }: Pick<Partial<ErasurePreview>, 'others'>): string {
  if (others === undefined) return `${bytesGone} of the matches`;
  return `the matches are removed, but other records ${others.records === 0 ? 'may ' : ''}still have the text`;
}

export const purge: EraseAction = async (client, context, topics, flags) => {
  const { wait, givenDeadlineMs: deadlineMs } = flags;
  await nameExports(client, context);
  context.note(purgeWarning);
  if (asksBeforeDeleting(context, flags) && !(await ask(context, 'Purge?')))
    throw new CommandError('NOT_CONFIRMED', 'nothing was purged');
  const erasure = await client.erasures.purge(topics.flatMap(topicNames), { signal: context.signal, deadlineMs });
  await report(client, context, erasure, { begun: 'has begun to purge', done: bytesGone, wait });
};

export const list: EraseAction = async (client, context) => {
  const erasures = await client.erasures.list({ signal: context.signal });
  if (context.format === 'json') return context.output.write(erasures.map(toJsonLine).join(''));
  if (erasures.length === 0) return context.note('there are no erasures');
  return context.output.write(erasureListText(erasures, context.columns));
};

type Matches = Pick<ErasurePreview, 'records' | 'topics' | 'missingTopics'>;

/** A mistyped topic must not pass for one without a match. If other topics have matches, it is only a warning. */
function checkTopics(context: CommandContext, { records, missingTopics = [] }: Matches, hasTopicFlag: boolean): void {
  const [stream] = missingTopics;
  if (stream === undefined) return;
  const names = escapeControls(missingTopics.map((name) => JSON.stringify(name)).join(' or '));
  const problem = `There is no topic ${names} ${hasTopicFlag ? 'among those of --topic' : 'that can be erased'}`;
  if (records !== 0) return context.note(`${problem}. Compare the names with \`logboom topic list\`.`);
  throw new LogboomError(
    'STREAM_NOT_FOUND',
    `${problem}, and nothing was erased.`,
    hasTopicFlag ? {} : { facts: { stream } },
  );
}

async function topicsOf(client: LogboomClient, context: CommandContext, given: string): Promise<string[]> {
  const names = topicNames(given);
  if (!names.some(isGlob)) return names;
  // The server would take what a pattern has matched for named.
  const matched = await expandGlobs({ client, context, options: {} }, names);
  const snapshots = matched.filter((topic) => stateStreamOf(topic) !== undefined && !names.includes(topic));
  if (snapshots.length > 0) context.note(leftOutText(snapshots));
  const topics = matched.filter(
    (topic) => (!auditTopics.includes(topic) && !snapshots.includes(topic)) || names.includes(topic),
  );
  // An empty list would mean all topics.
  if (topics.length === 0) throw new CommandError('STREAM_NOT_FOUND', `no topic that can be erased matches ${given}`);
  return topics;
}

async function confirm(context: CommandContext, preview: ErasurePreview): Promise<ErasurePreview> {
  const question = preview.records === 0 ? 'Record an erasure of nothing?' : `${erasureWarning}\nErase them for good?`;
  if (await ask(context, `${previewText(preview)}${question}`)) return preview;
  throw new CommandError('NOT_CONFIRMED', 'nothing was erased');
}

interface Report {
  readonly begun: string;
  readonly done: string;
  readonly wait: boolean | undefined;
  readonly isRemoving?: boolean;
}

async function report(
  client: LogboomClient,
  context: CommandContext,
  erasure: Erasure,
  { begun, done, wait, isRemoving = true }: Report,
): Promise<void> {
  const { output, format } = context;
  if (format !== 'json') await output.write(`erasure ${erasure.id} ${begun}\n`);
  if (!wait && isRemoving) context.note('The bytes are being removed; `logboom erase list` shows when that is done.');
  const last = wait ? await untilDone(client, context, erasure) : erasure;
  const outcome = last.remains.length === 0 ? `is done: ${done}` : 'is done, but these may still have the bytes:';
  if (format === 'json') await output.write(toJsonLine({ ...erasure, ...last }));
  else if (wait) await output.write(`erasure ${last.id} ${outcome}\n${leftoversText(last)}`);
  else await output.write(leftoversText(last));
}

/** Polls until the erasure is done, and keeps waiting through elections and restarts. */
async function untilDone(client: LogboomClient, context: CommandContext, { id }: Erasure): Promise<Erasure> {
  const { signal } = context;
  for (let shown = ''; !signal.aborted; await sleep(pollMs, undefined, { signal }).catch(() => {})) {
    let waitsFor: string;
    try {
      const [erasure] = await client.erasures.list({ id, signal });
      if (erasure === undefined) throw new CommandError('ERASURE_NOT_LISTED', `erasure ${id} is not listed any more`);
      if (erasure.state === 'done') return erasure;
      if (erasure.state === 'interrupted') throw new CommandError('ERASURE_INTERRUPTED', erasure.waitsFor);
      ({ waitsFor } = erasure);
    } catch (error) {
      if (signal.aborted) break;
      if (!isLogboomError(error) || !(error.retryable || error.reason === 'DEADLINE_EXCEEDED')) throw error;
      waitsFor = `The cluster does not answer: ${error.message}`;
    }
    if (waitsFor !== shown) context.note(waitsFor);
    shown = waitsFor;
  }
  throw new CommandError('CANCELLED', `erasure ${id} is not done yet, and goes on`, 'See `logboom erase list`.');
}
