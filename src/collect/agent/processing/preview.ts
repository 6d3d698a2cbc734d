/** The records that an agent would make of sample lines. A node runs this in a worker thread, for `POST /v1/parse`. */
import { parseErrorKey } from '../../../lib/base/marks.js';
import { LogboomError } from '../../../lib/base/errors.js';
import { ConfigField } from '../../../server/pipelines/field.js';
import { parsePipeline } from '../../../server/pipelines/schema.js';
import type { RecordOutput } from '../common/source.js';
import { loadProcessor } from './load-processor.js';

const recordsMax = 200;
const responseLengthMax = 2 ** 20;
/** These approximate the limits of a server with default settings. */
const limits = { recordBytes: 1_000_000, attributes: 1024, attributeBytes: 1_000_000 };

/** Keeps each record as JSON. */
class Records implements RecordOutput {
  readonly items: string[] = [];
  /** A record was left out. */
  isFull = false;
  #fields: { name: string; value: string }[] = [];
  #problem: string | undefined;
  #length = 0;

  attribute(name: string, bytes: Buffer, start: number, end: number): void {
    const value = bytes.toString('utf8', start, end);
    if (name === parseErrorKey) this.#problem = value;
    else this.#fields.push({ name, value });
  }

  write(_labels: unknown, bytes: Buffer, start: number, end: number, timeNanos?: bigint): void {
    const item = JSON.stringify({
      value: bytes.toString('utf8', start, end),
      fields: this.#fields,
      time_unix_nanos: timeNanos?.toString(),
      parse_error: this.#problem,
    });
    [this.#fields, this.#problem] = [[], undefined];
    this.isFull ||= this.items.length === recordsMax || this.#length > responseLengthMax;
    if (this.isFull) return;
    this.items.push(item);
    this.#length += item.length;
  }

  /** The record's `parse_error` says the same. */
  loss(): void {}
}

/**
 * @param body JSON with `sample`, and a pipeline's `multiline`, `parser` and `time`
 * @returns JSON
 * @throws LogboomError INVALID_ARGUMENT, CONFIGURATION_INVALID
 */
export async function previewParsing(body: Uint8Array): Promise<string> {
  const request = new ConfigField(jsonOf(body));
  const { sample, multiline, parser, time } = request.fields(['sample', 'multiline', 'parser', 'time']);
  const text = sample?.value;
  if (typeof text !== 'string') throw new LogboomError('INVALID_ARGUMENT', 'sample: must be the lines, as one string');
  // The settings are parsed as a central pipeline, which cannot load a module.
  const parsing = { multiline: multiline?.value, parser: parser?.value, time: time?.value };
  const create = await loadProcessor(parsePipeline({ name: 'sample', topic: 'sample', files: '/sample', ...parsing }));
  const processor = create({ labels: { host: '', file: '' }, format: 'plain', limits, state: undefined });
  const buffer = Buffer.from(text.replace(/^\uFEFF/, ''));
  const records = new Records();
  processor.beginFile();
  for (let start = 0; start < buffer.length && !records.isFull;) {
    const lineFeed = buffer.indexOf(0x0a, start);
    const end = lineFeed < 0 ? buffer.length : lineFeed;
    processor.push({ buffer, start, end, offset: end + 1, oversizeBytes: 0, warning: undefined }, records);
    start = end + 1;
  }
  processor.flush(records, true);
  return `{"records":[${records.items.join(',')}],"truncated":${records.isFull}}\n`;
}

function jsonOf(body: Uint8Array): unknown {
  try {
    return JSON.parse(new TextDecoder().decode(body));
  } catch (cause) {
    throw new LogboomError('INVALID_ARGUMENT', `the body must be a JSON object: ${(cause as Error).message}`);
  }
}
