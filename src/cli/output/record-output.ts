import { isUtf8 } from 'node:buffer';
import { Option } from 'commander';
import type { LogRecord } from '../../client/index.js';
import { asData, toJsonLine, type CommandContext, type OutputFormat } from '../common/context.js';
import { escapeControls, formatTime } from '../common/format.js';

const lineFeed = Buffer.from('\n');
/** A record that is appended this soon after its own time is not worth a remark. */
const usualDelayMs = 5 * 60_000;

interface RecordStyle {
  /** The seq of the record to point at. */
  readonly marked?: number;
  /** With more than one shard, each record is shown with its shard. */
  readonly shardCount?: number;
  /** Whether to show the shard, regardless of `shardCount`. */
  readonly withShard?: boolean;
  readonly withTopic?: boolean;
}

export interface PrintOptions {
  readonly attributes?: boolean;
}

export const attributesOption = (): Option =>
  new Option('-a, --attributes', 'in text, also show the append time, labels and attributes');

/** Joins lost records into ranges. They may come backward, and mixed with those of other shards. */
class LostRuns {
  readonly runs: { readonly topic: string; readonly shard: number; fromSeq: number; toSeq: number }[] = [];

  add({ topic, shard, seq }: LogRecord): void {
    const run = this.runs.findLast((each) => each.topic === topic && each.shard === shard);
    if (run?.toSeq === seq) run.toSeq += 1;
    else if (run?.fromSeq === seq + 1) run.fromSeq = seq;
    else this.runs.push({ topic, shard, fromSeq: seq, toSeq: seq + 1 });
  }
}

/** Turns records into output, in portions that fit what a pipe takes at once. */
export class RecordPrinter {
  /** The number of records that were left out because they are lost. */
  lostRecords = 0;
  /** Whether a record was printed whose own time is far from that of its append. */
  hasOtherTimes = false;
  readonly #context: CommandContext;
  readonly #forTerminal: boolean;
  readonly #withAttributes: boolean;

  constructor(context: CommandContext, { attributes = false }: PrintOptions) {
    this.#withAttributes = attributes;
    this.#context = context;
    this.#forTerminal = context.io.stdout.isTTY === true;
  }

  async print(records: Iterable<LogRecord>, style: RecordStyle = {}): Promise<void> {
    const { output, format } = this.#context;
    const gaps = new LostRuns();
    const isWhole = await output.writeAll(records, (record) => {
      if (!record.lost) return this.#parts(record, format, style);
      gaps.add(record);
      this.lostRecords += 1;
      return [];
    });
    if (!isWhole) return;
    for (const gap of gaps.runs) {
      const { topic, shard, fromSeq, toSeq } = gap;
      const place = shard > 0 || topic !== '' || (style.shardCount ?? 1) > 1 ? ` of ${topic}#${shard}` : '';
      if (format === 'json')
        await output.write(toJsonLine({ gap: { ...gap, topic: topic || undefined, reason: 'RECORDS_LOST' } }));
      else this.#context.note(`gap: seqs ${fromSeq} to ${toSeq - 1}${place} are lost`);
    }
  }

  #parts(record: LogRecord, format: OutputFormat, style: RecordStyle): Uint8Array[] {
    if (format === 'raw') return [record.value, lineFeed];
    const { marked, shardCount = 1, withShard = shardCount > 1 } = style;
    const shard = withShard ? record.shard : undefined;
    const topic = style.withTopic ? record.topic : undefined;
    if (format === 'json') return [Buffer.from(toJsonLine({ topic, shard, ...recordJson(record) }))];
    const { palette } = this.#context;
    const { timestampNanos, appendTimeMs } = record;
    const timeMs = timestampNanos === undefined ? appendTimeMs : Number(timestampNanos / 1_000_000n);
    this.hasOtherTimes ||= Math.abs(timeMs - appendTimeMs) > usualDelayMs;
    const mark = marked === undefined ? '' : record.seq === marked ? palette.bold('> ') : '  ';
    const place = shard === undefined ? record.seq : `${topic ?? ''}#${shard} ${record.seq}`;
    const head = Buffer.from(`${mark}${palette.dim(`${place} ${formatTime(timeMs)}`)} `);
    if (record.erased) return [head, Buffer.from(palette.dim('[erased]')), lineFeed];
    // The CR of a CRLF line end is stored, but is no part of the text.
    const value = this.#forTerminal ? Buffer.from(escapeControls(record.text.replace(/\r$/, ''))) : record.value;
    const fields = this.#withAttributes ? fieldsText(record) : '';
    return fields === '' ? [head, value, lineFeed] : [head, Buffer.from(`${palette.dim(fields)} `), value, lineFeed];
  }
}

/** Returns `key=value` or `key="two words"`. */
export function fieldText(key: string, value: string): string {
  const quoted = (text: string): string => escapeControls(/^[^\s"={}]+$/.test(text) ? text : JSON.stringify(text));
  return `${quoted(key)}=${quoted(value)}`;
}

/** Returns `{key=value key="two words"}`, or an empty string for a record without a timestamp and attributes. */
function fieldsText({ timestampNanos, appendTimeMs, attributes }: LogRecord): string {
  const fields = attributes.map(({ key, value }) => fieldText(key, value));
  if (timestampNanos !== undefined) fields.unshift(`appended ${formatTime(appendTimeMs)}`);
  return fields.length === 0 ? '' : `{${fields.join(' ')}}`;
}

/**
 * Returns all values of repeated keys. They need their own field, because scripts rely on one string per key in
 * `attributes`.
 */
function repeatedOf(attributes: LogRecord['attributes']): object {
  const values = new Map<string, string[]>();
  for (const { key, value } of attributes) if (values.get(key)?.push(value) === undefined) values.set(key, [value]);
  if (values.size === attributes.length) return {};
  return { repeatedAttributes: asData(Object.fromEntries([...values].filter(([, texts]) => texts.length > 1))) };
}

/** Returns a record's JSON form, with `value` for valid UTF-8 and `valueBase64` otherwise. Absent fields are left out. */
export function recordJson(record: LogRecord): object {
  const { value, timestampNanos, attributes, producer } = record;
  return {
    seq: record.seq,
    time: formatTime(record.appendTimeMs),
    ...(isUtf8(value) ? { value: value.toString('utf8') } : { valueBase64: value.toString('base64') }),
    ...(record.erased ? { erased: true } : {}),
    // The timestamp is a string, because JavaScript and jq would round the number.
    ...(timestampNanos === undefined ? {} : { timestampUnixNanos: String(timestampNanos) }),
    ...(attributes.length === 0
      ? {}
      : { attributes: asData(Object.fromEntries(attributes.map(({ key, value: text }) => [key, text]))) }),
    ...repeatedOf(attributes),
    ...(producer === undefined ? {} : { producer }),
    lsn: record.lsn,
  };
}

/** Shows the parsed times, because a misunderstood time would otherwise look like an empty stream. */
export function noRecordsText({ since, until }: { readonly since?: number; readonly until?: number }): string {
  const bounds = [
    since === undefined ? [] : `at or after ${formatTime(since)} (--since)`,
    until === undefined ? [] : `before ${formatTime(until)} (--until)`,
  ];
  return `no records appended ${bounds.flat().join(' and ')}`;
}
