/** Lists and fields are rendered from bytes. These tests hold them against what objects and the stages give. */
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { ListSourcesResponse, QueryResponse } from '../../../../src/lib/proto/generated/logboom/v1/query.js';
import { SampledFields } from '../../../../src/services/protocols/loki/search/sampled-fields.js';
import { renderSources, type SourcesJob } from '../../../../src/services/protocols/loki/search/source-lists.js';
import { encodeHits } from '../../../../src/services/query/common/messages.js';
import { labelName, type Labels, type RecordView } from '../../../../src/services/query/common/records.js';
import { encodeHit } from '../../../../src/services/query/records/hit.js';
import { pipelineOf } from '../../../../src/services/query/scan/compiled.js';
import { SeededRandom, testSeed } from '../../../integration/support/random.js';
import { rounds } from '../../../support/rounds.js';
import { randomBatches } from '../../query/naive/random-records.js';

test('lists of sources are the JSON of their labels', () => {
  const text = fc.oneof(fc.constantFrom('a', 'b', '"', '\\', '\n', '\0'), fc.string({ unit: 'binary', minLength: 1 }));
  const labels = fc.dictionary(fc.constantFrom('app', 'pod', '__proto__'), text);
  const property = fc.property(fc.array(labels), fc.constantFrom({}, { warnings: ['cut'] }), (sets, fields) => {
    const sources = sets.map((set, at) => ({
      labels: Object.entries(set).map(([key, value]) => ({ key, value })),
      records: at + 1,
      bytes: at,
    }));
    const message = ListSourcesResponse.encode({
      sources,
      labelNames: ['app'],
      truncated: true,
      stats: undefined,
      gaps: [],
    }).finish();
    const rendered = (list: SourcesJob['list'], messages = [message]): string =>
      Buffer.from(renderSources({ messages, list, fields })).toString();
    const json = (own: object): string => JSON.stringify({ ...own, ...fields });
    const success = (data: unknown): string => json({ status: 'success', data });
    expect(rendered('names')).toBe(success(['app']));
    expect(rendered('values')).toBe(success(sets.flatMap((set) => Object.values(set))));
    expect(rendered('series')).toBe(success(sets));
    expect(rendered('series', [message, message])).toBe(
      success([...new Map(sets.map((set) => [JSON.stringify(set), set])).values()]),
    );
    const { length } = sets;
    expect(rendered('totals')).toBe(json({ entries: (length * (length + 1)) / 2, bytes: (length * (length - 1)) / 2 }));
    const pairs = sets.flatMap((set) => Object.entries(set));
    const detectedLabels = [...new Set(pairs.map(([name]) => name))].sort().map((label) => ({
      label,
      cardinality: new Set(pairs.filter(([name]) => name === label).map(([, value]) => value)).size,
    }));
    expect(rendered('detected-labels')).toBe(json({ detectedLabels }));
  });
  fc.assert(property, { numRuns: rounds(100, 1000), seed: testSeed() });
});

const oddLines = [
  '{"a":"","a":"first","a":"second","a.b":1,"a":{"b":2}}',
  ' \t{"detected_level":"x","__error__":"y","topic":"z","topic_extracted":"w"}',
  '\ufeff{"marked":true,"text":"a=1 b=\\"2\\""}',
  '{"bad":"\\ud800","list":[1],"empty":{},"none":null} rest=1',
  'bare key= a=1 a=2 quoted="x \\"y\\"" app=inner',
].map((line) => Buffer.from(line));

const mapOf = (pairs: readonly (readonly [string, string])[]): Labels =>
  new Map(pairs.filter(([, value]) => value !== '').map(([key, value]) => [labelName(key), value]));

const viewOf = (bytes: Buffer, labels: Labels, attributes: Labels): RecordView => ({
  ...{ seq: 0, bytes, start: 0, end: bytes.length, labels },
  timeNanos: () => 0n,
  attributes: () => attributes,
});

/** Returns the values and the parsers of each field, as running the stages on every hit gives them. */
function fieldsByStages(response: Uint8Array): Map<string, { values: Set<string>; parsers: Set<string> }> {
  const fields = new Map<string, { values: Set<string>; parsers: Set<string> }>();
  const add = (pairs: Iterable<readonly [string, string]>, parser?: string): void => {
    for (const [name, value] of pairs) {
      if (name.startsWith('__error')) continue;
      const field = fields.get(name) ?? { values: new Set<string>(), parsers: new Set<string>() };
      fields.set(name, field);
      field.values.add(value);
      if (parser !== undefined) field.parsers.add(parser);
    }
  };
  for (const hit of QueryResponse.decode(response).hits) {
    const [labels, attributes, queried] = [hit.labels, hit.attributes, hit.parsed].map(
      (pairs) => new Map(pairs.map(({ key, value }) => [key, value])),
    ) as [Map<string, string>, Map<string, string>, Map<string, string>];
    add([...attributes, ...queried]);
    const line = Buffer.from(hit.line);
    const parsedBy = (parser: string): Labels =>
      pipelineOf(`{} | ${parser}`)
        .run(viewOf(line, labels, attributes))!
        .fields().parsed;
    const pairs = parsedBy('logfmt');
    if (/^\s*\{/.test(line.toString())) {
      const json = parsedBy('json');
      add(json, 'json');
      add(
        [...queried].filter(([name]) => !json.has(name) && pairs.has(name)),
        'logfmt',
      );
    } else add(pairs, 'logfmt');
  }
  return fields;
}

test.each(['{}', '{} | json | logfmt | drop __error__', '{} | logfmt | drop app\n# as in Loki'])(
  'the fields of the hits of %s are those that the stages give',
  (query) => {
    const random = new SeededRandom(testSeed());
    for (let round = 0; round < rounds(5, 200); round += 1) {
      const hits = randomBatches(random, 100)
        .flatMap(({ records }) => records)
        .map(({ value, labels, attributes }) => {
          const own = new Map([...mapOf(labels), ['topic', 'web']]);
          const others = new Map([...mapOf(attributes)].filter(([name]) => !own.has(name)));
          const line = random.below(10) === 0 ? random.pick(oddLines) : value;
          return encodeHit(pipelineOf(query).run(viewOf(line, own, others))!, 0);
        });
      const response = encodeHits(hits);
      const expected = fieldsByStages(response);
      for (const only of [undefined, random.pick([...expected.keys()])]) {
        const sample = new SampledFields(only);
        sample.add(response);
        const actual = [...sample.fields].map(([name, field]) => [name, [field.texts().sort(), field.parsers]]);
        const wanted = [...expected]
          .filter(([name]) => name === (only ?? name))
          .map(([name, { values, parsers }]) => [name, [[...values].sort(), [...parsers].sort()]]);
        expect(Object.fromEntries(actual)).toEqual(Object.fromEntries(wanted));
      }
    }
  },
);
