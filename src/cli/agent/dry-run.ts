import { isUtf8 } from 'node:buffer';
import { createReadStream, createWriteStream } from 'node:fs';
import { mkdtemp, realpath, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { pipeline as pipe } from 'node:stream/promises';
import type { Command } from 'commander';
import { parseErrorKey } from '../../lib/base/marks.js';
import type { Labels, Loss } from '../../collect/agent/common/source.js';
import type { AgentSettings } from '../../collect/agent/config/settings.js';
import type { PrintedRecord } from '../../collect/agent/delivery/dry-run.js';
import { dryRun, overSamples } from '../../collect/agent/dry-run.js';
import { EventTimeFinder } from '../../lib/parsers/event-time/finder.js';
import type { PipelineSpec } from '../../server/pipelines/pipeline.js';
import { asData, makeContext, toEscapedJsonLine, type CommandContext } from '../common/context.js';
import { CommandError, UsageError } from '../common/failure.js';
import { escapeControls, formatBytes, formatTime, plural } from '../common/format.js';
import type { CommandIo } from '../common/io.js';
import { fieldText } from '../output/record-output.js';
import { configurationOf, pathKindOf, withAgentHint, type AgentFlags } from './flags.js';

const hintedRecordsMax = 1000;

export async function printDryRun(io: CommandIo, names: readonly string[], command: Command): Promise<void> {
  const flags = command.opts<AgentFlags>();
  const context = makeContext(io, flags.output);
  const areSamples = flags.config !== undefined && flags.topic === undefined;
  const pipes = new PipeCopies(io);
  try {
    const files: string[] = [];
    for (const name of names) files.push(name === '-' || pathKindOf(name) === 'other' ? await pipes.copy(name) : name);
    await withAgentHint(async () => {
      const settings = await configurationOf(io, command, areSamples ? [] : files, 'dry-run').load({ isDryRun: true });
      const pipelines = choose(settings.pipelines, flags.pipeline, areSamples ? files : []);
      if (settings.group !== undefined) context.note('a dry run leaves out the central pipelines');
      for (const { name, source } of pipelines)
        if ('listen' in source) context.note(`a dry run leaves out the listener of pipeline ${name}`);
      await print(context, { ...settings, pipelines }, pipes);
    });
  } finally {
    await pipes.remove();
  }
}

function choose(all: readonly PipelineSpec[], name: string | undefined, samples: readonly string[]): PipelineSpec[] {
  if (all.length === 0) throw new UsageError('a dry run needs a glob, - for standard input, or pipelines in --config');
  const known = all.map((pipeline) => pipeline.name).join(', ');
  const chosen = all.filter((pipeline) => name === undefined || pipeline.name === name);
  if (chosen.length === 0) throw new UsageError(`--pipeline: there is no pipeline ${name}; there are: ${known}`);
  if (samples.length === 0) return chosen;
  if (chosen.length > 1) throw new UsageError(`a sample needs --pipeline NAME, one of: ${known}`);
  const missing = samples.find((sample) => pathKindOf(sample) !== 'file');
  if (missing !== undefined) throw new UsageError(`the sample ${missing} is not a file`);
  return chosen.map((pipeline) =>
    overSamples(
      pipeline,
      samples.map((sample) => path.resolve(sample)),
    ),
  );
}

async function print(context: CommandContext, settings: AgentSettings, pipes: PipeCopies): Promise<void> {
  const { palette, output, signal } = context;
  const isJson = context.format === 'json';
  const totals = { records: 0, losses: 0 };
  const hints = new Set<string>();
  let text = '';
  let heading = '';
  const flush = async (): Promise<void> => {
    const chunk = text;
    text = '';
    await output.write(chunk);
  };
  const problems = await dryRun(
    settings,
    {
      record(record) {
        totals.records += 1;
        if (!isJson && totals.records <= hintedRecordsMax)
          for (const hint of hintsFor(record, settings)) hints.add(hint);
        const labels = pipes.named(record.labels);
        if (isJson) return void (text += toEscapedJsonLine(recordJson({ ...record, labels })));
        const source = `${record.topic} {${Object.entries(labels)
          .map(([key, value]) => fieldText(key, value))
          .join(' ')}}`;
        if (source !== heading) text += `${palette.bold((heading = source))}\n`;
        text += recordText(context, record);
      },
      loss(loss) {
        totals.losses += 1;
        const labels = pipes.named(loss.labels);
        const entry = { ...loss, labels: asData({ ...labels }), file: loss.file && pipes.nameOf(loss.file) };
        // In JSON, standard output has only records. In text, an unparsed or cut record already shows its loss as an
        // attribute.
        if (isJson) context.io.stderr.write(toEscapedJsonLine({ loss: entry }));
        else if (loss.cause !== 'unparsed' && loss.cause !== 'cut') text += `${palette.red(lossText(entry))}\n`;
      },
      async ready() {
        await flush();
        signal.throwIfAborted();
      },
    },
    (note) => context.note(escapeControls(note)),
  );
  await flush();
  if (output.closed.aborted) return;
  if (signal.aborted) throw new CommandError('INTERRUPTED', 'interrupted: the input was not read to its end');
  for (const hint of hints) context.note(hint);
  const forLedger = totals.losses > 0 ? `, ${totals.losses} for the loss ledger` : '';
  context.note(`${plural(totals.records, 'record')}${forLedger}; nothing was stored`);
  if (problems.length > 0) throw new CommandError('SOURCE_UNREADABLE', problems.slice(0, 10).join('; '));
}

function* hintsFor({ topic, value, timeNanos }: PrintedRecord, { pipelines }: AgentSettings): Generator<string> {
  const saysNothing = pipelines.some(({ topic: own, time }) => own === topic && !time?.mode && !time?.field);
  if (
    saysNothing &&
    timeNanos === undefined &&
    new EventTimeFinder({ nowMs: Date.now() }).findInLine(value, 0, value.length)
  )
    yield 'the lines have times of their own; to search by them, give --time auto, or "time: auto" in the pipeline or for the topic';
  const list = /^\{\s*"(records|events|value)":\s*\[\s*\{/i.exec(value.toString('latin1', 0, 100))?.[1];
  if (list !== undefined) yield `for a record of each event in "${list}", give --records-field ${list}`;
}

function recordJson({ topic, labels, value, attributes, timeNanos }: PrintedRecord): object {
  return {
    topic,
    labels: asData({ ...labels }),
    ...(isUtf8(value) ? { value: value.toString() } : { valueBase64: value.toString('base64') }),
    ...(timeNanos !== undefined && { time: timeText(timeNanos), timestampUnixNanos: String(timeNanos) }),
    attributes: asData(Object.fromEntries(attributes.map(({ key, value: text }) => [key, text]))),
  };
}

function timeText(timeNanos: bigint): string {
  return formatTime(Number(timeNanos / 1_000_000n));
}

/** `>` begins a record and `|` continues it; its time and attributes follow. */
function recordText({ palette }: CommandContext, { value, attributes, timeNanos }: PrintedRecord): string {
  const lines = value
    .toString()
    .split('\n')
    .map((line, index) => `${palette.dim(index === 0 ? '>' : '|')} ${escapeControls(line)}\n`);
  const fields = attributes.map(({ key, value: text }) =>
    key === parseErrorKey || key === 'cut_bytes'
      ? palette.red(fieldText(key, text))
      : palette.dim(fieldText(key, text)),
  );
  if (timeNanos !== undefined) fields.unshift(palette.green(timeText(timeNanos)));
  return `${lines.join('')}${fields.length > 0 ? `    ${fields.join(' ')}\n` : ''}`;
}

function lossText({ cause, bytes, file, detail }: Loss): string {
  return escapeControls(`! ${[`${cause}, ${formatBytes(bytes)}`, file, detail].filter(Boolean).join(': ')}`);
}

/** Standard input and other pipes become files, so that they are read exactly as files are. */
class PipeCopies {
  readonly #io: CommandIo;
  /** Maps the path of each copy to the name that the user gave. */
  readonly #names = new Map<string, string>();

  constructor(io: CommandIo) {
    this.#io = io;
  }

  async copy(name: string): Promise<string> {
    const { stderr, interrupted: signal } = this.#io;
    if (name === '-' && this.#io.stdin.isTTY === true) stderr.write('reading lines from the terminal; Ctrl-D ends\n');
    const file = path.join(await realpath(await mkdtemp(path.join(tmpdir(), 'logboom-sample-'))), 'sample');
    this.#names.set(file, name);
    await pipe(name === '-' ? this.#io.stdin : createReadStream(name), createWriteStream(file), { signal });
    return file;
  }

  nameOf(file: string): string {
    return this.#names.get(file) ?? file;
  }

  named(labels: Labels): Labels {
    return labels['file'] === undefined ? labels : { ...labels, file: this.nameOf(labels['file']) };
  }

  async remove(): Promise<void> {
    for (const file of this.#names.keys()) await rm(path.dirname(file), { recursive: true, force: true });
  }
}
