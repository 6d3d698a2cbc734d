/**
 * An ExportLogsServiceRequest as records; docs/send/ingest.md has the mapping. The bytes are walked and ranges of them copied, because
 * generated code makes an object of every value first.
 */
import { LogboomError } from '../../../lib/base/errors.js';
import { ProtobufError, ProtobufReader } from '../../../lib/base/protobuf.js';
import type { Format } from '../../ingest/format.js';
import type { LabelSet } from '../../ingest/label-sets.js';
import type { RecordWriter } from '../../ingest/record-writer.js';
import { countMalformed } from '../common/malformed.js';
import { RecordFields } from './record-fields.js';
import { AnyValue, Values, type Pair } from './values.js';

export const otlpProtobuf: Format<undefined> = {
  name: 'otlp-protobuf',
  decode: (body, out) => decodeExport(body, out, new Map()),
};

/** @param problems known to be in resources and scopes, by where their ResourceLogs or ScopeLogs starts */
export function decodeExport(body: Buffer, out: RecordWriter, problems: ReadonlyMap<number, string>): void {
  try {
    new ExportDecoder(body, out, problems).request();
  } catch (error) {
    if (!(error instanceof ProtobufError)) throw error;
    throw new LogboomError(
      'INVALID_ARGUMENT',
      `the body is not an ExportLogsServiceRequest in protobuf: ${error.message}`,
    );
  }
}

/** An error that costs some records and not the request. */
function problemOf(error: unknown, where: string): LogboomError {
  if (error instanceof LogboomError) return new LogboomError(error.reason, `${where} ${error.message}`);
  if (error instanceof ProtobufError)
    return new LogboomError('INVALID_ARGUMENT', `${where} is malformed: ${error.message}`);
  throw error;
}

class ExportDecoder {
  readonly #bytes: Buffer;
  readonly #out: RecordWriter;
  readonly #values: Values;
  readonly #fields: RecordFields;
  readonly #problems: ReadonlyMap<number, string>;

  constructor(bytes: Buffer, out: RecordWriter, problems: ReadonlyMap<number, string>) {
    this.#problems = problems;
    this.#bytes = bytes;
    this.#out = out;
    this.#values = new Values(bytes, out.limits.nesting);
    this.#fields = new RecordFields(bytes, out);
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
    const labels = resource instanceof LogboomError ? undefined : this.#out.labels(resource);
    this.#each(start, end, 2, (scopeStart, scopeEnd) => {
      const scope = resource instanceof LogboomError ? resource : this.#describe(scopeStart, scopeEnd, scopeNames);
      if (scope instanceof LogboomError) {
        this.#each(scopeStart, scopeEnd, 2, () => this.#out.reject(scope.reason, scope.message));
        return;
      }
      const encoded = scope.map(([key, value]) => [Buffer.from(key), Buffer.from(value)] as const);
      this.#each(scopeStart, scopeEnd, 2, (from, to) => this.#record(from, to, encoded, labels));
    });
  }

  /** What a ResourceLogs or ScopeLogs says about all its records. Fields come in any order, so this is a pass of its own. */
  #describe(start: number, end: number, names: Names): Pair[] | LogboomError {
    const problem = this.#problems.get(start);
    if (problem !== undefined) return new LogboomError('INVALID_ARGUMENT', `its ${names.of} is malformed: ${problem}`);
    const pairs: Pair[] = [];
    const texts = new Map<string, string>();
    const keep = (name: string, text: string): void => void (text === '' ? texts.delete(name) : texts.set(name, text));
    // No more than labels may be, also for a scope: it is repeated in each of its records.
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
      return problemOf(error, `its ${names.of}`);
    }
    return [...pairs, ...[...texts].sort(([left], [right]) => (left < right ? -1 : 1))];
  }

  #record(
    start: number,
    end: number,
    scope: readonly (readonly [Buffer, Buffer])[],
    labels: LabelSet | undefined,
  ): void {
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
      this.#body(bodyStart, bodyEnd);
    } catch (error) {
      countMalformed(out);
      const { reason, message } = problemOf(error, 'it');
      out.reject(reason, message);
      return;
    }
    fields.write();
    for (const [key, value] of scope) out.rawAttribute(key, 0, key.length, value, 0, value.length);
    out.end(labels);
  }

  #body(start: number, end: number): void {
    const values = this.#values;
    values.locate(start, end);
    if (values.kind === AnyValue.string || values.kind === AnyValue.bytes)
      this.#out.value(this.#bytes, values.start, values.end);
    else this.#out.text(values.text());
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
    const pairs: Pair[] = [];
    values.flatten(start, end, '', pairs);
    for (const [key, value] of pairs) this.#out.attribute(key, value);
  }
}

/** Of the fields of a Resource or an InstrumentationScope. In both, the count of dropped attributes follows the attributes. */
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
