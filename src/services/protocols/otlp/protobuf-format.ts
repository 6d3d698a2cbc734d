/**
 * Decodes an ExportLogsServiceRequest into records; docs/reference/record-fields.md has the mapping. The bytes are walked and
 * ranges of them copied, because generated code makes an object of every value first.
 */
import { LogboomError } from '../../../lib/base/errors.js';
import { ProtobufError, ProtobufReader } from '../../../lib/base/protobuf.js';
import { replacedTextMark, senderTextMarkOf } from '../../../lib/parsers/common/valid-text.js';
import type { Format } from '../../ingest/format.js';
import type { EncodedLabelSet } from '../../ingest/label-sets.js';
import type { RecordWriter } from '../../ingest/record-writer.js';
import { countMalformed, keepUnread } from '../common/malformed.js';
import { LogRecordFields } from './record-fields.js';
import { AnyValue, AnyValueReader, type AttributePair } from './values.js';

export const otlpProtobuf: Format<undefined> = {
  name: 'otlp-protobuf',
  decode: (body, out) => decodeExport(body, out, new Map()),
};

/** OTLP moved instrumentation_library_logs to this number when scope_logs took its place. */
export const oldScopeLogsField = 1000;

/** The parts of a JSON record, scope or resource that could not be converted to protobuf. */
export interface UnparsedPart {
  readonly cause: string;
  readonly attributes: AttributePair[];
  /** This value replaces the record's body. */
  readonly value?: Buffer | undefined;
}

interface Description {
  readonly pairs: AttributePair[];
  readonly unread: UnparsedPart[];
}

/** The fields that all records of a ScopeLogs share. */
interface Group {
  readonly labels: EncodedLabelSet;
  readonly attributes: readonly (readonly [Buffer, Buffer])[];
  readonly unread: readonly UnparsedPart[];
}

/** @param unread is indexed by the offset at which the LogRecord, ScopeLogs or ResourceLogs starts */
export function decodeExport(body: Buffer, out: RecordWriter, unread: ReadonlyMap<number, UnparsedPart>): void {
  try {
    new ExportDecoder(body, out, unread).request();
  } catch (error) {
    if (!(error instanceof ProtobufError)) throw error;
    throw new LogboomError(
      'INVALID_ARGUMENT',
      `the body is not an ExportLogsServiceRequest in protobuf: ${error.message}`,
    );
  }
}

/** Describes an error that concerns some records and not the request. */
function causeOf(error: unknown, where: string): string {
  if (error instanceof LogboomError) return `${where} ${error.message}`;
  if (error instanceof ProtobufError) return `${where} is malformed: ${error.message}`;
  throw error;
}

class ExportDecoder {
  readonly #bytes: Buffer;
  readonly #out: RecordWriter;
  readonly #values: AnyValueReader;
  readonly #fields: LogRecordFields;
  readonly #unread: ReadonlyMap<number, UnparsedPart>;

  constructor(bytes: Buffer, out: RecordWriter, unread: ReadonlyMap<number, UnparsedPart>) {
    this.#unread = unread;
    this.#bytes = bytes;
    this.#out = out;
    this.#values = new AnyValueReader(bytes, out.limits.nesting);
    this.#fields = new LogRecordFields(bytes, out);
  }

  request(): void {
    this.#each(0, this.#bytes.length, 1, (start, end) => this.#resourceLogs(start, end));
  }

  #each(start: number, end: number, field: number, visit: (start: number, end: number) => void): void {
    for (const reader = new ProtobufReader(this.#bytes, start, end); reader.next();) {
      if (reader.field === field) visit(reader.range(), reader.position);
      else reader.skip();
    }
  }

  #resourceLogs(start: number, end: number): void {
    const resource = this.#describe(start, end, resourceNames);
    const labels = this.#out.labels(resource.pairs);
    let hasScopes = false;
    const scopeLogs = (scopeStart: number, scopeEnd: number): void => {
      hasScopes = true;
      const scope = this.#describe(scopeStart, scopeEnd, scopeNames);
      const attributes = scope.pairs.map(([key, value]) => [Buffer.from(key), Buffer.from(value)] as const);
      const group = { labels, attributes, unread: [...resource.unread, ...scope.unread] };
      this.#each(scopeStart, scopeEnd, 2, (from, to) => this.#record(from, to, group));
    };
    this.#each(start, end, 2, scopeLogs);
    // A sender that fills both fields has the same records in each.
    if (!hasScopes) this.#each(start, end, oldScopeLogsField, scopeLogs);
  }

  /**
   * Reads the resource of a ResourceLogs, or the scope of a ScopeLogs. Fields come in any order, so this is a pass of
   * its own.
   */
  #describe(start: number, end: number, names: Names): Description {
    const known = this.#unread.get(start);
    const unread = known === undefined ? [] : [known];
    const pairs: AttributePair[] = [];
    const texts = new Map<string, string>();
    const keep = (name: string, text: string): void => void (text === '' ? texts.delete(name) : texts.set(name, text));
    // The size limit of labels applies to a scope too, because each of its records repeats it.
    this.#values.allow(this.#out.limits.records.labelBytesPerSetMax);
    try {
      this.#each(start, end, 1, (from, to) => {
        for (const reader = new ProtobufReader(this.#bytes, from, to); reader.next();) {
          const name = names.texts[reader.field];
          if (name !== undefined) keep(name, this.#values.string(reader.range(), reader.position));
          else if (reader.field === names.attributes)
            this.#values.flatten(reader.range(), reader.position, names.prefix, pairs);
          else if (reader.field === names.attributes + 1)
            keep(`${names.of}_dropped_attributes_count`, String(reader.uint32() || ''));
          else reader.skip();
        }
      });
      this.#each(start, end, 3, (from, to) => keep(`${names.of}_schema_url`, this.#values.string(from, to)));
    } catch (error) {
      countMalformed(this.#out);
      unread.push({ cause: `${causeOf(error, `its ${names.of}`)}; the rest of it is left out`, attributes: [] });
    }
    if (this.#values.hasReplaced) unread.push({ cause: replacedTextMark, attributes: [] });
    return { pairs: [...pairs, ...[...texts].sort(([left], [right]) => (left < right ? -1 : 1))], unread };
  }

  #record(start: number, end: number, group: Group): void {
    const unread = this.#unread.size === 0 ? undefined : this.#unread.get(start);
    const out = this.#out;
    const fields = this.#fields;
    let bodyStart = 0;
    let bodyEnd = 0;
    out.begin();
    fields.reset();
    this.#values.allow(out.limits.records.recordBytesMax);
    try {
      for (const reader = new ProtobufReader(this.#bytes, start, end); reader.next();) {
        if (reader.field === 6) this.#attribute(reader.range(), reader.position);
        else if (reader.field === 5) {
          bodyStart = reader.range();
          bodyEnd = reader.position;
        } else fields.read(reader);
      }
      if (unread?.value === undefined) this.#body(bodyStart, bodyEnd);
      else out.value(unread.value);
    } catch (error) {
      countMalformed(out);
      const cause = causeOf(error, 'it');
      if (error instanceof LogboomError && error.reason === 'RECORD_TOO_LARGE') return out.reject(error.reason, cause);
      return keepUnread(out, this.#bytes.subarray(start, end), `${cause}; the value is its protobuf`, group.labels);
    }
    if (this.#values.hasReplaced) out.markEncoding(replacedTextMark);
    if (unread !== undefined) this.#mark(unread);
    for (const shared of group.unread) this.#mark(shared);
    fields.write(group.labels);
    for (const [key, value] of group.attributes) out.rawAttribute(key, 0, key.length, value, 0, value.length);
    out.end(group.labels);
  }

  #mark({ cause, attributes }: UnparsedPart): void {
    this.#out.mark('syntax', cause);
    for (const [key, value] of attributes) this.#out.attribute(key, value);
  }

  #body(start: number, end: number): void {
    const values = this.#values;
    values.locate(start, end);
    if (values.kind === AnyValue.string || values.kind === AnyValue.bytes)
      this.#out.value(this.#bytes, values.start, values.end);
    else this.#out.text(values.text());
    if (values.kind === AnyValue.string)
      this.#out.markEncoding(senderTextMarkOf(this.#bytes, values.start, values.end));
  }

  #attribute(start: number, end: number): void {
    const bytes = this.#bytes;
    const values = this.#values;
    let keyStart = 0;
    let keyEnd = 0;
    values.kind = AnyValue.none;
    for (const reader = new ProtobufReader(bytes, start, end); reader.next();) {
      if (reader.field === 1) {
        keyStart = reader.range();
        keyEnd = reader.position;
      } else if (reader.field === 2) values.locate(reader.range(), reader.position);
      else reader.skip();
    }
    this.#fields.noteKey(keyStart, keyEnd);
    if (values.kind === AnyValue.string) {
      this.#out.rawAttribute(bytes, keyStart, keyEnd, bytes, values.start, values.end);
      return;
    }
    const pairs: AttributePair[] = [];
    values.flatten(start, end, '', pairs);
    for (const [key, value] of pairs) this.#out.attribute(key, value);
  }
}

/**
 * The names and numbers of the fields of a Resource or an InstrumentationScope. In both, the count of dropped
 * attributes follows the attributes.
 */
interface Names {
  readonly of: string;
  readonly attributes: number;
  readonly prefix: string;
  readonly texts: Readonly<Record<number, string>>;
}

const resourceNames: Names = { of: 'resource', attributes: 1, prefix: '', texts: {} };
const scopeNames: Names = {
  of: 'scope',
  attributes: 3,
  prefix: 'scope.',
  texts: { 1: 'scope_name', 2: 'scope_version' },
};
