import { expect } from 'vitest';
import type {
  SourceLine,
  LineProcessor,
  LineProcessorOptions,
} from '../../../../src/collect/agent/common/line-processor.js';
import type { Labels, Loss, SourceRecordLimits, RecordOutput } from '../../../../src/collect/agent/common/source.js';
import { loadProcessor } from '../../../../src/collect/agent/processing/load-processor.js';
import type { Parsing } from '../../../../src/server/pipelines/check-parsing.js';
import { LineReader } from '../../../../src/lib/content/line-reader.js';

export interface Written {
  readonly labels: Labels;
  readonly text: string;
  readonly fields: Record<string, string>;
  readonly timeNanos: bigint | undefined;
}

export const limits: SourceRecordLimits = { recordBytes: 64 * 1024, attributes: 64, attributeBytes: 16 * 1024 };
export const defaults: LineProcessorOptions = { labels: { host: 'a' }, format: 'plain', limits, state: undefined };
const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Holds every record to the limits, and its attributes to UTF-8. */
export class Collected implements RecordOutput {
  readonly isFull = false;
  readonly records: Written[] = [];
  readonly losses: Loss[] = [];
  readonly #limits: SourceRecordLimits;
  #fields: [string, string][] = [];

  constructor(own = limits) {
    this.#limits = own;
  }

  get texts(): string[] {
    return this.records.map(({ text }) => text);
  }

  get fields(): Record<string, string>[] {
    return this.records.map(({ fields }) => fields);
  }

  attribute(key: string, value: Buffer, start: number, end: number): void {
    this.#fields.push([key, utf8.decode(value.subarray(start, end))]);
  }

  write(labels: Labels, value: Buffer, start: number, end: number, timeNanos?: bigint): void {
    const { recordBytes, attributes, attributeBytes } = this.#limits;
    const bytes = Buffer.byteLength(this.#fields.flat().join(''));
    if (end - start + bytes > recordBytes || bytes > attributeBytes || this.#fields.length > attributes)
      expect.fail(`${end - start} bytes with ${this.#fields.length} attributes of ${bytes} bytes are over the limits`);
    this.records.push({
      labels,
      text: value.toString('utf8', start, end),
      fields: Object.fromEntries(this.#fields),
      timeNanos,
    });
    this.#fields = [];
  }

  loss(loss: Loss): void {
    this.losses.push(loss);
  }
}

export function linesOf(content: string | Buffer, lineBytesMax = limits.recordBytes, encoding?: string): SourceLine[] {
  const reader = new LineReader({ lineBytesMax, encoding });
  const lines: SourceLine[] = [];
  reader.push(Buffer.from(content));
  while (reader.finish()) {
    const { buffer, start, end, offset, oversizeBytes, warning } = reader;
    lines.push({ buffer, start, end, offset, oversizeBytes, warning });
  }
  return lines;
}

/** Overwrites the line afterwards, as a reader does. */
export function push(processor: LineProcessor, line: SourceLine, out: RecordOutput): void {
  const buffer = Buffer.concat([Buffer.from('"\n'), line.buffer.subarray(line.start, line.end), Buffer.from('\n"1')]);
  processor.push({ ...line, buffer, start: 2, end: buffer.length - 3 }, out);
  buffer.fill('?');
}

/** @param files of one source, oldest first */
export async function processed(
  parsing: Parsing,
  files: string | Buffer | readonly string[],
  options: Partial<LineProcessorOptions> = {},
): Promise<Collected> {
  const processor = (await loadProcessor(parsing))({ ...defaults, ...options });
  const out = new Collected(options.limits);
  for (const file of typeof files === 'string' || Buffer.isBuffer(files) ? [files] : files) {
    processor.beginFile();
    for (const line of linesOf(file, options.limits?.recordBytes)) push(processor, line, out);
  }
  processor.flush(out, true);
  return out;
}

export function nanosOf(time: string, more = 0): bigint {
  return BigInt(Date.parse(time)) * 1_000_000n + BigInt(more);
}

const stamp = (second: number): string =>
  new Date(Date.UTC(2026, 0, 31, 12, 0, second)).toISOString().replace('Z', '000007Z');
export const containerTime = (second: number): bigint => nanosOf('2026-01-31T12:00:00Z', second * 1e9 + 7);

/** A piece of a container's output; one that does not end in a line feed is partial. */
export function piece(format: 'docker' | 'cri', stream: string, text: string, second = 0): string {
  if (format === 'docker') return `${JSON.stringify({ log: text, stream, time: stamp(second) })}\n`;
  return `${stamp(second)} ${stream} ${text.endsWith('\n') ? `F ${text}` : `P ${text}\n`}`;
}
