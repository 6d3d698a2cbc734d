/**
 * Runs in the query pool, and lists the fields of a sample of lines, under the names that `| json` and `| logfmt` give
 * them.
 */
import { QueryResponse, type Hit } from '../../../../lib/proto/generated/logboom/v1/query.js';
import type { Attribute } from '../../../../lib/proto/generated/logboom/v1/streams.js';
import { JsonError, JsonScanner } from '../../../../lib/parsers/common/json-scanner.js';
import { labelName } from '../../../query/common/records.js';
import type { Labels, QueryPipeline, RecordView } from '../../../query/common/records.js';
import type { LogQuery } from '../../../query/common/syntax.js';
import { parseQuery } from '../../../query/logql/parse.js';
import { textStart } from '../../../query/pipeline/parser.js';
import { compilePipeline } from '../../../query/pipeline/pipeline.js';
import { extractedSuffix } from '../../../query/pipeline/stage.js';
import { parseLogqlBytes, parseDurationSeconds } from '../../../query/pipeline/units.js';
import { renderingTask } from '../../http/search/rendering.js';
import type { Messages } from '../../http/search/searches.js';
import { lokiWarningsOf } from './warnings.js';

export interface FieldsJob extends Messages {
  /** If a name is given, the task lists the values of that field instead of the fields. */
  readonly name: string | undefined;
  readonly limit: number;
  readonly warnings: readonly string[];
}

interface Field {
  readonly values: Set<string>;
  readonly parsers: Set<string>;
  /**
   * The keys that lead to the field in the first line of JSON that has it. Logs Drilldown extracts the field by this
   * path.
   */
  jsonPath?: readonly string[] | undefined;
}

/** Where keys are ids, a sample has millions of fields, which would fill the heap. */
const fieldsMax = 20_000;
const valuesMax = 500_000;
const nestingMax = 200;

/** A field has the first type that all of its values fit. */
const types: readonly (readonly [string, (value: string) => boolean])[] = [
  ['boolean', (value) => value === 'true' || value === 'false'],
  ['int', (value) => /^[+-]?\d+$/.test(value)],
  ['float', (value) => /^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i.test(value)],
  ['duration', (value) => parseDurationSeconds(value) !== undefined],
  ['bytes', (value) => parseLogqlBytes(value) !== undefined],
];

export const lokiFieldsTask = renderingTask('loki-fields', ({ messages, name, limit, warnings }: FieldsJob) => {
  const { fields, isCut } = fieldsOf(hitsOf(messages), name);
  const all = [...(name === undefined ? fields.keys() : (fields.get(name)?.values ?? []))].sort();
  const shown = all.slice(0, limit);
  const describe = (label: string): object => {
    const { values, parsers, jsonPath } = fields.get(label) as Field;
    const [type = 'string'] = types.find(([, fits]) => [...values].every(fits)) ?? [];
    return {
      label,
      type,
      cardinality: values.size,
      parsers: parsers.size === 0 ? null : [...parsers].sort(),
      jsonPath,
    };
  };
  return JSON.stringify({
    ...(name === undefined ? { fields: shown.map(describe) } : { values: shown }),
    limit,
    warnings: lokiWarningsOf(
      [],
      ...warnings,
      all.length > limit && `These are the first ${limit} of ${all.length}.`,
      isCut && 'The lines have too many fields or values, so only the newest were looked at.',
    ),
  });
});

function* hitsOf(messages: Messages['messages']): Generator<Hit> {
  for (const message of messages) yield* QueryResponse.decode(message).hits;
}

/** @param only the one field that is asked for, if any */
function fieldsOf(hits: Iterable<Hit>, only: string | undefined): { fields: Map<string, Field>; isCut: boolean } {
  const pipelines = { json: pipelineOf('{} | json'), logfmt: pipelineOf('{} | logfmt') };
  const fields = new Map<string, Field>();
  let values = 0;
  const add = (labels: Labels, parser?: string): void => {
    for (const [name, value] of labels) {
      if (name.startsWith('__error') || name !== (only ?? name)) continue;
      const field = fields.get(name) ?? { values: new Set(), parsers: new Set() };
      fields.set(name, field);
      if (!field.values.has(value)) values += 1;
      field.values.add(value);
      if (parser !== undefined) field.parsers.add(parser);
    }
  };
  for (const hit of hits) {
    if (fields.size > fieldsMax || values > valuesMax) return { fields, isCut: true };
    add(mapOf([...hit.attributes, ...hit.parsed]));
    const record = recordOf(hit);
    const parsedBy = (parser: 'json' | 'logfmt'): Labels => pipelines[parser].run(record)?.fields().parsed ?? mapOf([]);
    if (!/^\s*\{/.test(hit.line.toString('utf8', 0, 100))) {
      add(parsedBy('logfmt'), 'logfmt');
      continue;
    }
    const parsed = parsedBy('json');
    add(parsed, 'json');
    addPaths(record, parsed, fields);
    // A query with both parsers also finds pairs inside the strings. Without a parser they would pass for attributes.
    const others = hit.parsed.filter(({ key }) => !parsed.has(key) && !key.startsWith('__error'));
    const pairs = others.length === 0 ? undefined : parsedBy('logfmt');
    add(mapOf(others.filter(({ key }) => pairs?.has(key))), 'logfmt');
  }
  return { fields, isCut: false };
}

function addPaths(record: RecordView, parsed: Labels, fields: ReadonlyMap<string, Field>): void {
  if ([...parsed.keys()].every((name) => !fields.has(name) || fields.get(name)?.jsonPath !== undefined)) return;
  const scanner = new JsonScanner(nestingMax);
  const visit = (parents: readonly string[]): void => {
    for (scanner.enterObject(); scanner.nextKey();) {
      const path = [...parents, scanner.text()];
      if (scanner.peek() === 'object') {
        visit(path);
        continue;
      }
      scanner.readValue();
      const plain = labelName(path.join('_'));
      const name = [plain, plain + extractedSuffix].find((each) => parsed.has(each));
      const field = name === undefined ? undefined : fields.get(name);
      if (field !== undefined) field.jsonPath ??= path;
    }
  };
  try {
    scanner.reset(record.bytes, textStart(record), record.end);
    visit([]);
  } catch (error) {
    // The fields before a syntax error keep their paths.
    if (!(error instanceof JsonError)) throw error;
  }
}

function pipelineOf(text: string): QueryPipeline {
  return compilePipeline(text, parseQuery(text) as LogQuery);
}

function recordOf({ seq, line, labels, attributes, timeUnixNanos }: Hit): RecordView {
  const own = mapOf(attributes);
  return {
    seq,
    bytes: line,
    start: 0,
    end: line.length,
    labels: mapOf(labels),
    timeNanos: () => BigInt(timeUnixNanos),
    attributes: () => own,
  };
}

function mapOf(attributes: readonly Attribute[]): Labels {
  return new Map(attributes.map(({ key, value }) => [key, value]));
}
