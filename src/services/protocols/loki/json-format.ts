/** A push to Loki in JSON: `{"streams": [{"stream": {LABELS}, "values": [["NANOSECONDS", "LINE", {METADATA}]]}]}`. */
import { isUtf8 } from 'node:buffer';
import { LogboomError } from '../../../lib/base/errors.js';
import type { Format } from '../../ingest/format.js';
import type { RecordWriter } from '../../ingest/record-writer.js';
import { JsonFields } from '../../../lib/parsers/json-fields.js';
import { JsonError, JsonScanner, skippedNestingMax } from '../../../lib/parsers/common/json-scanner.js';
import { countMalformed, keepUnread } from '../common/malformed.js';
import {
  endEntry,
  keepOversize,
  sourceAt,
  sourceOfSelector,
  unparsedSource,
  writeLine,
  writeTime,
  type EntryContent,
  type PushSource,
} from './entries.js';
import type { StreamLabel } from './selector.js';

export const lokiJson: Format<undefined> = {
  name: 'loki-json',
  decode(body, out) {
    try {
      new PushDecoder(body, out).request();
      out.rejectIfNoneRead();
    } catch (error) {
      if (!(error instanceof JsonError)) throw error;
      throw new LogboomError('INVALID_ARGUMENT', `the body is not a push request in JSON: ${describe(error)}`);
    }
  },
};

/** PHP and Lua write an empty map like this. */
const emptyMap = '[]';

const escapedNul = Buffer.from('\\u0000');

const describe = ({ message, position }: JsonError): string => `${message} at byte ${position}`;

interface Readers {
  readonly nesting: number;
  readonly scanner: JsonScanner;
  readonly fields: JsonFields;
}

/** New readers cost more than a small push does. Those of a large push are not kept, since they hold it and grow with it. */
let keptReaders: Readers | undefined;
const smallPushBytesMax = 64 * 1024;

function readersFor(body: Buffer, nesting: number): Readers {
  const isSmall = body.length <= smallPushBytesMax;
  if (isSmall && keptReaders?.nesting === nesting) return keptReaders;
  const readers = { nesting, scanner: new JsonScanner(skippedNestingMax), fields: new JsonFields(nesting + 1) };
  if (isSmall) keptReaders = readers;
  return readers;
}

class PushDecoder {
  readonly #body: Buffer;
  readonly #out: RecordWriter;
  readonly #scanner: JsonScanner;
  /**
   * This reader of entries and labels has its own scanner, so that `#scanner` is still at the start of a value that
   * turns out to be malformed.
   */
  readonly #fields: JsonFields;
  /** The body is UTF-8 and has no NUL, which JSON must escape. Its lines then need no check of their own. */
  readonly #isValidText: boolean;

  constructor(body: Buffer, out: RecordWriter) {
    this.#body = body;
    this.#out = out;
    this.#isValidText = isUtf8(body) && !body.includes(escapedNul);
    const { scanner, fields } = readersFor(body, out.limits.nesting);
    this.#scanner = scanner;
    this.#fields = fields;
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

  /** The keys `labels` and `entries` are those of Loki's first API, which some senders still write. */
  #stream(): void {
    const scanner = this.#scanner;
    const isObject = scanner.peek() === 'object';
    const start = scanner.position;
    let source: PushSource | undefined;
    let oldSource: PushSource | undefined;
    let hasValues = false;
    /** These are the positions of entry lists that came before their labels. */
    const postponed: number[] = [];
    if (!isObject) scanner.readValue();
    else {
      for (scanner.enterObject(); scanner.nextKey();) {
        const key = scanner.text();
        const kind = scanner.peek();
        const isValues = key === 'values' || key === 'entries';
        hasValues ||= isValues && (kind === 'array' || kind === 'null');
        if (key === 'stream' && kind !== 'null') source = this.#source();
        else if (key === 'labels' && kind !== 'null') oldSource = this.#source();
        else if (!isValues || kind !== 'array') scanner.readValue();
        else if (source !== undefined) this.#entries(source);
        else {
          postponed.push(scanner.position);
          scanner.readValue();
        }
      }
    }
    const end = scanner.position;
    source ??= oldSource ?? { labels: this.#out.labels([]) };
    for (const position of postponed) {
      scanner.position = position;
      this.#entries(source);
    }
    scanner.position = end;
    if (hasValues) return;
    countMalformed(this.#out);
    keepUnread(this.#out, this.#body.subarray(start, end), 'a stream has no array "values"', source.labels);
  }

  #source(): PushSource {
    const scanner = this.#scanner;
    const { position } = scanner;
    scanner.readValue();
    return sourceAt(this.#body, position, scanner.position, this.#out, 'json', () => {
      scanner.position = position;
      return this.#readSource();
    });
  }

  #readSource(): PushSource {
    const scanner = this.#scanner;
    const fields = this.#fields;
    const out = this.#out;
    if (scanner.peek() !== 'object') {
      scanner.readValue();
      return sourceOfSelector(scanner.text() === emptyMap ? '' : scanner.text(), out);
    }
    const error = this.#isolated(() => fields.read());
    if (error !== undefined) return unparsedSource(scanner.text(), error.message, out);
    const labelAt = (_: unknown, index: number): StreamLabel => [fields.keyText(index), fields.valueText(index)];
    return { labels: out.labels(Array.from({ length: fields.count }, labelAt)) };
  }

  #entries(source: PushSource): void {
    const scanner = this.#scanner;
    for (scanner.enterArray(); scanner.nextItem();) {
      const read = scanner.peek() === 'object' ? this.#oldEntry : this.#entry;
      const { position } = scanner;
      const error = this.#isolated(read);
      if (error !== undefined) {
        const entry = scanner.bytes.subarray(scanner.start, scanner.end);
        keepUnread(this.#out, entry, `an entry is malformed: ${error.message}`, source.labels);
      } else if (!endEntry(source, this.#out)) {
        this.#fields.scanner.reset(this.#body, position);
        keepOversize(source, this.#out, read);
      }
    }
  }

  /** Reads the next value with `read`, or else skips it and returns the error. Throws if the JSON itself is broken. */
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

  readonly #entry = (content: EntryContent = this.#out): void => {
    const out = this.#out;
    const fields = this.#fields;
    const { scanner } = fields;
    out.begin();
    let items = 0;
    for (scanner.enterArray(); scanner.nextItem(); items += 1) {
      if (items < 2) {
        scanner.readValue();
        if (items === 0) this.#timestamp(scanner);
        else if (this.#isValidText) content.value(scanner.bytes, scanner.start, scanner.end);
        else writeLine(scanner.bytes, scanner.start, scanner.end, out, content);
      } else if (scanner.peek() === 'object') {
        fields.read();
        for (let at = 0; at < fields.count; at += 1) {
          const key = fields.keyBytes(at);
          const value = fields.valueBytes(at);
          content.rawAttribute(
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
        out.mark('syntax', 'its metadata are not a JSON object');
      }
    }
    if (items < 2) throw new JsonError('syntax', 'expected a time and a line', scanner.position);
  };

  readonly #oldEntry = (content: EntryContent = this.#out): void => {
    const out = this.#out;
    const { scanner } = this.#fields;
    let hasLine = false;
    let hasTime = false;
    out.begin();
    for (scanner.enterObject(); scanner.nextKey();) {
      const key = scanner.text();
      scanner.readValue();
      if (key === 'line' && !hasLine) {
        writeLine(scanner.bytes, scanner.start, scanner.end, out, content);
        hasLine = true;
      } else if ((key === 'ts' || key === 'timestamp') && !hasTime) {
        this.#timestamp(scanner);
        hasTime = true;
      } else out.attribute(key, scanner.text());
    }
    if (!hasLine) throw new JsonError('syntax', 'expected a time and a line', scanner.position);
  };

  #timestamp(scanner: JsonScanner): void {
    const out = this.#out;
    const { times } = out;
    if (times.read(scanner.bytes, scanner.start, scanner.end)) {
      if (times.doubt !== undefined) out.mark('time', times.doubt);
      return out.timestampWords(times.low, times.high);
    }
    if (/^-?\d{1,30}$/.test(scanner.text())) return writeTime(BigInt(scanner.text()), out);
    const written = times.ofWrittenDate(scanner.text());
    if (written === undefined) out.attribute('unparsed_time', scanner.text());
    else out.timestamp(written);
    out.mark('time', times.problem);
  }
}
