/** Lists the records that only diverged states have, copies them to a target, and deletes the states. */
import { existsSync } from 'node:fs';
import { open, rename, rm } from 'node:fs/promises';
import path from 'node:path';
import type {
  DivergedRange,
  DivergedStateName,
  LogboomClient,
  LogRecord,
  RecordAttribute,
} from '../../../client/index.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { topicOfStream } from '../../../lib/base/shards.js';
import { asksBeforeDeleting, confirmDeletion } from '../../common/ask.js';
import { toJsonLine, type CommandContext, type CommonOptions } from '../../common/context.js';
import { CommandError } from '../../common/failure.js';
import { escapeControls, formatTime, plural } from '../../common/format.js';
import { ProgressBar } from '../../output/progress.js';
import { recordJson } from '../../output/record-output.js';
import { keepsForEver, retentionText } from '../topics/retention-text.js';
import { refuseLaterErasures } from './later-erasures.js';

export interface SalvageOptions extends CommonOptions {
  readonly node?: number;
  readonly topic?: string;
  readonly file?: string;
  readonly despiteErasures?: boolean;
  readonly dismiss?: boolean;
  readonly yes?: boolean;
}

interface KeptState extends DivergedStateName {
  readonly partition: number;
  readonly ranges: readonly DivergedRange[];
  readonly incomplete: boolean;
}

const countTimeoutMs = 10_000;

export async function salvage(context: CommandContext, client: LogboomClient, options: SalvageOptions): Promise<void> {
  const states = await findStates(context, client, options);
  const target = options.topic ?? options.file;
  const isDeleting = states.length > 0 && (target !== undefined || options.dismiss === true);
  let savedRecords = 0;
  if (context.format === 'text' && options.dismiss !== true) await context.output.write(statesText(states));
  if (isDeleting) {
    if (target !== undefined) savedRecords = await save(context, client, states, options);
    else if (asksBeforeDeleting(context, options))
      await confirmDeletion(context, await dismissedText(client, states, context.signal));
    for (const state of states) await client.divergedStates.delete(state, { signal: context.signal });
  }
  if (context.format === 'json') {
    await context.output.write(toJsonLine({ states, savedRecords, deleted: isDeleting }));
  } else if (isDeleting) {
    const saved = target === undefined ? '' : `saved ${plural(savedRecords, 'record')} to ${target}, and `;
    await context.output.write(`${saved}deleted ${plural(states.length, 'diverged state')}\n`);
  } else if (states.length === 0) {
    await context.output.write('no diverged state was found\n');
  } else {
    context.note('nothing was changed: run the command again with --topic, --file or --dismiss');
  }
}

async function findStates(
  context: CommandContext,
  client: LogboomClient,
  options: SalvageOptions,
): Promise<KeptState[]> {
  const { signal } = context;
  const nodes = (await client.cluster.describe({ signal })).nodes.filter(({ id }) => id === (options.node ?? id));
  if (nodes.length === 0) throw new CommandError('NODE_NOT_FOUND', `the cluster has no node ${options.node}`);
  const states: KeptState[] = [];
  for (const { id: node, problem, divergedStates } of nodes) {
    if (problem?.code === 'UNREACHABLE') {
      const hint = 'Start it, or name another node with --node.';
      throw new CommandError('REPLICA_NOT_ANSWERING', `node ${node} does not answer`, hint);
    }
    for (const { partition, name } of divergedStates) {
      if (name === '') {
        const message = `the diverged replica of partition ${partition} on node ${node} has not left its group yet`;
        throw new CommandError(
          'PARTITION_STOPPED',
          message,
          'Try again in a moment. `logboom status` shows the rebuild.',
        );
      }
      // A state that is too damaged to be compared can still be dismissed.
      const found =
        options.dismiss === true
          ? { ranges: [], incomplete: false }
          : await client.divergedStates.compare({ node, name }, { signal });
      states.push({ node, name, partition, ...found });
    }
  }
  return states;
}

async function dismissedText(
  client: LogboomClient,
  states: readonly KeptState[],
  signal: AbortSignal,
): Promise<string> {
  const what = plural(states.length, 'diverged state');
  try {
    const compared = await Promise.all(
      states.map((state) => client.divergedStates.compare(state, { signal, deadlineMs: countTimeoutMs })),
    );
    return `${what} with ${plural(recordsIn(compared.flatMap(({ ranges }) => ranges)), 'record')} that the cluster lacks`;
  } catch {
    signal.throwIfAborted();
    return `${what}, whose records could not be counted`;
  }
}

function statesText(states: readonly KeptState[]): string {
  const lines = states.flatMap(({ node, partition, ranges, incomplete }) => [
    `node ${node}, partition ${partition}: ${plural(recordsIn(ranges), 'record')} that the cluster lacks`,
    ...(incomplete ? ['  the end of its log could not be read, and may have had more'] : []),
    ...ranges.map(
      ({ stream, fromSeq, toSeq, firstAppendUnixMs }) =>
        `  ${stream}: seqs ${fromSeq} to ${toSeq - 1}, appended from ${formatTime(firstAppendUnixMs)}`,
    ),
  ]);
  return lines.map((line) => `${escapeControls(line)}\n`).join('');
}

const recordsIn = (ranges: readonly DivergedRange[]): number =>
  ranges.reduce((sum, { fromSeq, toSeq }) => sum + toSeq - fromSeq, 0);

/** Returns the number of records. It throws unless all are saved. */
async function save(
  context: CommandContext,
  client: LogboomClient,
  states: readonly KeptState[],
  { topic, file, despiteErasures }: SalvageOptions,
): Promise<number> {
  const { io, signal } = context;
  const ranges = states.flatMap((state) => state.ranges);
  if (despiteErasures !== true) await requireNoLaterErasure(client, ranges, signal);
  if (topic !== undefined) await prepareTopic(context, client, topic);
  const reader = new StateReader(client, signal);
  const total = Math.max(1, recordsIn(ranges));
  const { done, gaps } = reader;
  const bar = new ProgressBar(io.stderr, () => ({ ...done, totalBytes: undefined, share: done.records / total }));
  await bar.during(async () => {
    if (topic !== undefined) await saveToTopic(client, topic, reader.pages(states), signal);
    if (file !== undefined) await saveToFile(file, reader.pages(states));
  });
  for (const { node, partition, incomplete } of states)
    if (incomplete) gaps.push(`the end of the log of partition ${partition} on node ${node}`);
  if (gaps.length === 0) return done.records;
  throw new CommandError(
    'SEGMENT_UNAVAILABLE',
    `saved ${plural(done.records, 'record')}, but the kept data lacks ${gaps.join(', ')}`,
    'Nothing was deleted. See "A node keeps a diverged state" in docs/operate/recovery.md.',
  );
}

/** The topic gets the only copy, so a new one keeps all records. An existing one has other uses, and keeps its settings. */
async function prepareTopic(context: CommandContext, client: LogboomClient, topic: string): Promise<void> {
  const { signal } = context;
  const settings = { keepAll: true, retentionAgeMs: 0, retentionBytes: 0 };
  const info = await client.topics.create(topic, { ...settings, ifNotExists: true, signal }).catch((error: unknown) => {
    if (!isLogboomError(error, 'PERMISSION_DENIED') && !isLogboomError(error, 'FEATURE_LEVEL_UNSUPPORTED')) throw error;
    return client.topics.ensure(topic, { signal });
  });
  if (keepsForEver(info)) return;
  context.note(
    `${topic} will have the only copy of the records, but its retention deletes them (${retentionText(info)}); ` +
      `\`logboom topic update ${topic} --keep-all on --retention-age 0 --retention-bytes 0\` keeps them`,
  );
}

async function requireNoLaterErasure(
  client: LogboomClient,
  ranges: readonly DivergedRange[],
  signal: AbortSignal,
): Promise<void> {
  const erasures = await client.erasures.list({ signal });
  const later = erasures.filter(({ askedUnixMs }) => ranges.some((range) => range.firstAppendUnixMs <= askedUnixMs));
  refuseLaterErasures(later.map(({ id }) => id));
}

class StateReader {
  readonly done = { records: 0, bytes: 0 };
  /** Describes the records that were skipped because their segments cannot be read. */
  readonly gaps: string[] = [];
  readonly #client: LogboomClient;
  readonly #signal: AbortSignal;

  constructor(client: LogboomClient, signal: AbortSignal) {
    this.#client = client;
    this.#signal = signal;
  }

  async *pages(states: readonly KeptState[]): AsyncGenerator<SalvagedPage> {
    for (const state of states) for (const range of state.ranges) yield* this.#pagesOf(state, range);
  }

  async *#pagesOf(state: KeptState, range: DivergedRange): AsyncGenerator<SalvagedPage> {
    const { stream, streamEpoch, firstAppendUnixMs } = range;
    let runSeq = range.fromSeq;
    let firstNumber = 0;
    for (let seq = runSeq; seq < range.toSeq;) {
      let all: LogRecord[];
      try {
        all = [...(await this.#client.divergedStates.readPage(state, stream, seq, { signal: this.#signal }))];
      } catch (error) {
        if (!isLogboomError(error, 'DATA_CORRUPT') || error.facts['to_seq'] === undefined) throw error;
        runSeq = Number(error.facts['to_seq']);
        this.gaps.push(`seqs ${seq} to ${runSeq - 1} of ${stream}`);
        seq = runSeq;
        firstNumber = 0;
        continue;
      }
      const records = all.filter(({ erased }) => !erased);
      yield { stream, run: `${streamEpoch}-${firstAppendUnixMs}-${runSeq}`, firstNumber, records };
      seq += all.length;
      firstNumber += records.length;
      this.done.records += records.length;
      for (const { value } of records) this.done.bytes += value.length;
    }
  }
}

interface SalvagedPage {
  readonly stream: string;
  /** Names a run of consecutive records. A repeated salvage finds the same name, and the same numbers in the run. */
  readonly run: string;
  readonly firstNumber: number;
  readonly records: readonly LogRecord[];
}

/**
 * The records are durable when this returns. Each run has a producer of its own, whose position says how much an earlier
 * attempt has stored.
 */
async function saveToTopic(
  client: LogboomClient,
  topic: string,
  pages: AsyncIterable<SalvagedPage>,
  signal: AbortSignal,
): Promise<void> {
  for await (const { stream, run, firstNumber, records } of pages) {
    const appender = await client.appender(topic, { producer: { id: `salvage-${run}` }, signal });
    for (const record of records.slice(appender.nextRecordNumber - firstNumber)) {
      while (appender.full) await appender.ready();
      try {
        appender.enqueue({
          value: record.value,
          // A record without a time of its own is searched by its append time, which would now be another.
          timestampNanos: record.timestampNanos ?? BigInt(record.appendTimeMs) * 1_000_000n,
          labels: { ...objectOf(record.labels), salvaged_from: topicOfStream(stream) },
          attributes: objectOf(record.ownAttributes),
        });
      } catch (error) {
        const isTooLarge = isLogboomError(error, 'RECORD_TOO_LARGE') || isLogboomError(error, 'ATTRIBUTES_TOO_LARGE');
        throw isTooLarge ? unfitForTopic(error.message) : error;
      }
    }
    await appender.close();
  }
}

/**
 * The records are durable when this returns. The file gets its name only when it is complete. An existing one may be the
 * only copy of an earlier salvage.
 */
async function saveToFile(file: string, pages: AsyncIterable<SalvagedPage>): Promise<void> {
  if (existsSync(file)) throw new CommandError('INVALID_ARGUMENT', `${file} exists already`, 'Name a new file.');
  const partial = `${file}.${process.pid}.part`;
  const handle = await open(partial, 'wx', 0o600);
  try {
    for await (const { stream, records } of pages) {
      const topic = topicOfStream(stream);
      await handle.appendFile(records.map((record) => toJsonLine({ topic, ...recordJson(record) })).join(''));
    }
    await handle.sync();
    await rename(partial, file);
  } finally {
    await handle.close();
    await rm(partial, { force: true });
  }
  // Windows cannot sync a directory.
  if (process.platform === 'win32') return;
  const folder = await open(path.dirname(file));
  await folder.sync().finally(() => folder.close());
}

function objectOf(fields: readonly RecordAttribute[]): Record<string, string> {
  const object = Object.fromEntries(fields.map(({ key, value }) => [key, value]));
  if (Object.keys(object).length < fields.length) throw unfitForTopic('it repeats the key of a label or an attribute');
  return object;
}

const unfitForTopic = (why: string): CommandError =>
  new CommandError('INVALID_ARGUMENT', `a record cannot be appended whole: ${why}`, 'Save the records with --file.');
