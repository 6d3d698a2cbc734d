/** Turns the frames of a Lumberjack window into records, by the field names of Beats. */
import { parseErrorKey } from '../../../lib/base/marks.js';
import { JsonFields } from '../../../lib/parsers/json-fields.js';
import { JsonError } from '../../../lib/parsers/common/json-scanner.js';
import { senderTextMarkOf } from '../../../lib/parsers/common/valid-text.js';
import { RecordTimes } from '../../ingest/record-times.js';
import { fieldOverheadBytes, fieldsFit, markUnparsed, writeFittingValue } from '../common/fitting.js';
import { forEachEvent } from './frames.js';
import type { Format } from '../../ingest/format.js';
import type { EncodedLabelSet } from '../../ingest/label-sets.js';
import type { MessageOutput } from '../common/fitting.js';

/**
 * The labels choose the shard, so only fields that stay the same for a source are among them. `agent.ephemeral_id` and
 * `agent.version` would move a file to another shard when its Beat is restarted or upgraded.
 */
const labelNames: ReadonlyMap<string, string> = new Map([
  ['host.name', 'host'],
  ['host', 'host'],
  ...[
    ...['agent.id', 'agent.name', 'agent.type', 'input.type', 'log.file.path', 'service.name', 'winlog.channel'],
    ...['container.id', 'container.name', 'container.image.name'],
    ...['kubernetes.namespace', 'kubernetes.node.name', 'kubernetes.pod.name', 'kubernetes.container.name'],
  ].map((name) => [name, name] as const),
]);
/** A longer value does not name a source, and is an attribute. */
const labelBytesMax = 4096;
/** Maps fields of Beats to the attribute names that all protocols use. */
const attributeNames: ReadonlyMap<string, string> = new Map([
  ['log.level', 'level'],
  ['trace.id', 'trace_id'],
  ['span.id', 'span_id'],
]);

export const lumberjackFormat: Format<{ readonly nowMs: number }, MessageOutput> = {
  name: 'lumberjack',
  decode(body, out, { nowMs }) {
    const writer = new EventWriter(out, nowMs);
    forEachEvent(body, out.limits.bodyBytes, (bytes, start, end) => writer.write(bytes, start, end));
  },
};

class EventWriter {
  readonly #out: MessageOutput;
  readonly #fields: JsonFields;
  readonly #time: RecordTimes;
  #lastSource: { readonly pairs: ReadonlyMap<string, string>; readonly labels: EncodedLabelSet } | undefined;

  constructor(out: MessageOutput, nowMs: number) {
    this.#time = new RecordTimes({ nowMs });
    this.#out = out;
    this.#fields = new JsonFields(out.limits.nesting);
  }

  write(bytes: Buffer, start: number, end: number): void {
    const out = this.#out;
    const fields = this.#fields;
    const event = bytes.subarray(start, end);
    try {
      fields.scanner.reset(bytes, start, end);
      fields.read();
      fields.scanner.finish();
    } catch (error) {
      if (!(error instanceof JsonError)) throw error;
      return this.#writeWhole(event, error.kind === 'limit' ? 'too many fields' : 'not a JSON object');
    }
    const pairs = new Map<string, string>();
    let message: Buffer | undefined;
    let hasTime = false;
    let fieldBytes = 0;
    let timeProblem: string | undefined;
    let absurdDate: bigint | undefined;
    out.begin();
    for (let index = 0; index < fields.count; index += 1) {
      const key = fields.keyText(index);
      const value = fields.valueBytes(index);
      const from = fields.valueStart(index);
      const to = fields.valueEnd(index);
      if (key === 'message' && message === undefined && !fields.isNull(index)) message = value.subarray(from, to);
      else if (key === '@timestamp' && !hasTime && this.#time.read(value, from, to)) hasTime = true;
      else fieldBytes += this.#writeField(key, index, pairs);
      if (key !== '@timestamp') continue;
      timeProblem = hasTime ? undefined : this.#time.problem;
      absurdDate = hasTime ? undefined : this.#time.ofWrittenDate(fields.valueText(index));
    }
    const problem = timeProblem ?? senderTextMarkOf(event);
    fieldBytes += Buffer.byteLength(problem ?? '');
    const labels = this.#labels(pairs);
    if (!fieldsFit(out, fields.count, fieldBytes)) return this.#writeWhole(event, 'too many fields', labels, hasTime);
    if (problem !== undefined) {
      out.attribute(parseErrorKey, problem);
      out.onUnparsed?.(problem, timeProblem === undefined ? 'syntax' : 'time');
      if (absurdDate !== undefined) out.timestamp(absurdDate);
    }
    // An event without a message, such as one of Metricbeat, is its own value.
    writeFittingValue(out, message ?? event, fieldBytes);
    if (hasTime) out.timestampWords(this.#time.low, this.#time.high);
    out.end(labels);
  }

  /** Adds a field to `pairs` as a label, or writes it as an attribute. Returns its size in the record. */
  #writeField(key: string, index: number, pairs: Map<string, string>): number {
    const value = this.#fields.valueText(index);
    const valueBytes = Buffer.byteLength(value);
    const label = labelNames.get(key);
    if (label !== undefined && !pairs.has(label) && valueBytes <= labelBytesMax) pairs.set(label, value);
    else this.#out.attribute(attributeNames.get(key) ?? key, value);
    return Buffer.byteLength(key) + valueBytes + fieldOverheadBytes;
  }

  #writeWhole(event: Buffer, why: string, labels?: EncodedLabelSet, hasTime = false): void {
    const out = this.#out;
    out.begin();
    writeFittingValue(out, event, labels?.encoded.length ?? 0);
    if (hasTime) out.timestampWords(this.#time.low, this.#time.high);
    markUnparsed(out, why);
    out.end(labels);
  }

  #labels(pairs: ReadonlyMap<string, string>): EncodedLabelSet {
    const last = this.#lastSource;
    if (last?.pairs.size === pairs.size && [...pairs].every(([key, value]) => last.pairs.get(key) === value))
      return last.labels;
    this.#lastSource = { pairs, labels: this.#out.labels(pairs) };
    return this.#lastSource.labels;
  }
}
