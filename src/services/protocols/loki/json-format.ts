/** A push to Loki in JSON: `{"streams": [{"stream": {LABELS}, "values": [["NANOSECONDS", "LINE", {METADATA}]]}]}`. */
import { LogboomError } from '../../../lib/base/errors.js';
import type { Format } from '../../ingest/format.js';
import type { LabelSet } from '../../ingest/label-sets.js';
import type { RecordWriter } from '../../ingest/record-writer.js';
import { JsonFields } from '../../../lib/parsers/json-fields.js';
import { JsonError, JsonScanner, skippedNestingMax } from '../../../lib/parsers/json-scanner.js';
import { TimeParser } from '../../../lib/parsers/time.js';
import { countMalformed } from '../common/malformed.js';
import type { Label } from './selector.js';

export const lokiJson: Format<undefined> = {
  name: 'loki-json',
  decode(body, out) {
    try {
      new PushDecoder(body, out).request();
    } catch (error) {
      if (!(error instanceof JsonError)) throw error;
      throw new LogboomError('INVALID_ARGUMENT', `the body is not a push request in JSON: ${describe(error)}`);
    }
  },
};

/** As PHP and Lua write it. */
const emptyMap = '[]';

const describe = ({ message, position }: JsonError): string => `${message} at byte ${position}`;

class PushDecoder {
  readonly #body: Buffer;
  readonly #out: RecordWriter;
  readonly #scanner = new JsonScanner(skippedNestingMax);
  /** Reads entries and labels with a scanner of its own, so that the other still stands before one that turns out to be bad. */
  readonly #fields: JsonFields;
  readonly #time = new TimeParser();

  constructor(body: Buffer, out: RecordWriter) {
    this.#body = body;
    this.#out = out;
    this.#fields = new JsonFields(out.limits.nesting + 1);
    this.#scanner.reset(body);
  }

  request(): void {
    const scanner = this.#scanner;
    let hasStreams = false;
    for (scanner.enterObject(); scanner.nextKey();) {
      const isStreams = scanner.text() === 'streams';
      hasStreams ||= isStreams;
      if (!isStreams || scanner.peek() === 'null') scanner.readValue();
      else for (scanner.enterArray(); scanner.nextItem();) this.#stream();
    }
    scanner.finish();
    if (!hasStreams) throw new JsonError('syntax', 'expected the key "streams"', scanner.position);
  }

  #stream(): void {
    const scanner = this.#scanner;
    let labels: LabelSet | JsonError | undefined;
    let hasValues = false;
    /** Where entries are that came before their labels. */
    const postponed: number[] = [];
    if (scanner.peek() !== 'object') scanner.readValue();
    else {
      for (scanner.enterObject(); scanner.nextKey();) {
        const key = scanner.text();
        const kind = scanner.peek();
        hasValues ||= key === 'values' && (kind === 'array' || kind === 'null');
        if (key === 'stream' && kind !== 'null') labels = this.#labels();
        else if (key !== 'values' || kind !== 'array') scanner.readValue();
        else if (labels !== undefined) this.#entries(labels);
        else {
          postponed.push(scanner.position);
          scanner.readValue();
        }
      }
    }
    const end = scanner.position;
    for (const position of postponed) {
      scanner.position = position;
      this.#entries(labels ?? this.#out.labels([]));
    }
    scanner.position = end;
    if (!hasValues) this.#out.reject('INVALID_ARGUMENT', `the stream that ends at byte ${end} has no array "values"`);
  }

  #labels(): LabelSet | JsonError {
    const fields = this.#fields;
    if (this.#scanner.peek() === 'array') {
      const { position } = this.#scanner;
      this.#scanner.readValue();
      return this.#scanner.text() === emptyMap
        ? this.#out.labels([])
        : new JsonError('syntax', 'expected an object', position);
    }
    const error = this.#isolated(() => fields.read());
    const labelAt = (_: unknown, index: number): Label => [fields.keyText(index), fields.valueText(index)];
    return error ?? this.#out.labels(Array.from({ length: fields.count }, labelAt));
  }

  #entries(labels: LabelSet | JsonError): void {
    const scanner = this.#scanner;
    for (scanner.enterArray(); scanner.nextItem();) {
      if (labels instanceof JsonError) {
        scanner.readValue();
        this.#out.reject('INVALID_ARGUMENT', `the labels of a stream are malformed: ${describe(labels)}`);
        continue;
      }
      const error = this.#isolated(this.#entry);
      if (error === undefined) this.#out.end(labels);
      else this.#out.reject('INVALID_ARGUMENT', `an entry is malformed: ${describe(error)}`);
    }
  }

  /** Reads the next value with `read`, or else skips it and answers why. Throws if the JSON itself is broken. */
  #isolated(read: () => void): JsonError | undefined {
    const inner = this.#fields.scanner;
    inner.reset(this.#body, this.#scanner.position);
    try {
      read();
      this.#scanner.position = inner.position;
      return undefined;
    } catch (error) {
      if (!(error instanceof JsonError)) throw error;
      this.#scanner.readValue();
      countMalformed(this.#out);
      return error;
    }
  }

  readonly #entry = (): void => {
    const out = this.#out;
    const fields = this.#fields;
    const { scanner } = fields;
    out.begin();
    let items = 0;
    for (scanner.enterArray(); scanner.nextItem(); items += 1) {
      if (items < 2) {
        scanner.readValue();
        if (items === 0) this.#timestamp(scanner);
        else out.value(scanner.bytes, scanner.start, scanner.end);
      } else if (scanner.peek() === 'object') {
        fields.read();
        for (let at = 0; at < fields.count; at += 1) {
          const [key, value] = [fields.keyBytes(at), fields.valueBytes(at)];
          out.rawAttribute(
            key,
            fields.keyStart(at),
            fields.keyEnd(at),
            value,
            fields.valueStart(at),
            fields.valueEnd(at),
          );
        }
      } else if (scanner.readValue() !== 'null' && scanner.text() !== emptyMap) {
        out.attribute('unparsed_metadata', scanner.text());
      }
    }
    if (items < 2) throw new JsonError('syntax', 'expected a time and a line', scanner.position);
  };

  #timestamp(scanner: JsonScanner): void {
    const { bytes, start, end } = scanner;
    // A whole number is nanoseconds here, where the parser would take a short one for a larger unit.
    const isOfToday = end - start === 19 && bytes[start] === 0x31;
    if (!isOfToday && /^-?\d{1,30}$/.test(scanner.text())) this.#out.timestamp(BigInt(scanner.text()));
    else if (this.#time.parse(bytes, start, end)) this.#out.timestampWords(this.#time.low, this.#time.high);
    else this.#out.attribute('unparsed_time', scanner.text());
  }
}
