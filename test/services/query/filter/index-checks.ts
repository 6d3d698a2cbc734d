/** Random records, and queries that are cut from them. Each check throws if the index loses a record. Mutants run them too. */
import { deepStrictEqual, ok } from 'node:assert';
import { inErasureMode } from '../../../../src/services/query/common/modes.js';
import { allTime, type IndexCondition } from '../../../../src/services/query/common/records.js';
import { filterBatches } from '../../../../src/services/query/scan/batch-scan.js';
import { unpackHits } from '../../../../src/services/query/scan/packing.js';
import { searchSegments } from '../../../../src/services/query/scan/segment-search.js';
import { SeededRandom } from '../../../integration/support/random.js';
import { limits } from '../metrics/support.js';
import { asInLoki, Row } from '../naive/model.js';
import { contains, containsMatch, hasForm, type Step } from '../naive/stages.js';
import { pipelineOf, recordOf } from '../pipeline/records.js';
import { batchOf, blocksMeeting, containing, writeLines, type Line } from '../segment/support.js';
import { idOf, textOfIds } from './id-texts.js';

const { raw } = String;
const many = <Item>(count: number, make: (index: number) => Item): Item[] =>
  Array.from({ length: count }, (_, at) => make(at));

/** Each line is a block, so that no other line makes up for what the index lacks of it. */
function blocksOfLines(folder: string, lines: readonly Line[], asked: readonly IndexCondition[]): number[][] {
  // Equal names and ascending values keep the sources in the order of the lines.
  const sorted = lines.map((line, at) => ({ ...line, labels: { ...line.labels, a: `${1000 + at}` } }));
  ok(sorted.every(({ labels }) => Object.keys(labels).length === 1));
  const { segment } = writeLines(folder, sorted, { blockBytes: 1 });
  deepStrictEqual(segment.blockCount, lines.length);
  return blocksMeeting(segment, asked);
}

const pieces = [
  ...['OOMKilled', 'panic', 'face', 'deadbeef', 'E1234', 'u4711', '10.9.8.7', '1.5', 'k8s', '0x7f3a9c', 'a1b2c3d4z'],
  ...[
    'Ошибка',
    'ΣΟΦΟΣ',
    'größe',
    'STRAẞE',
    '登录失败',
    '😀',
    '\u212aelvin',
    'ca\u017fe',
    'İı',
    'Ⱥ',
    'ConcurrentModificationExceptionHandler',
  ],
  ...[' ', ' ', ' ', '.', '..', '_', '-', '"', '=', '\n', '7', '@[`{'],
].map((piece) => Buffer.from(piece));
const invalid = [[0xd0], [0x80], [0xe2, 0x84], [0xff], [0]].map((bytes) => Buffer.from(bytes));

/** Text of each kind that a block has too much of to list. */
const floods: ((random: SeededRandom) => string)[] = [
  (random) => many(60, () => random.bytes(random.between(2, 16)).toString('hex')).join(' '),
  (random) => random.bytes(4000).toString('base64'),
  (random) => many(6000, () => many(7, () => random.pick([...'etaoinshrdluzQжЯ'])).join('')).join(' '),
];

export function checkWords(folder: string, seed: number): void {
  const random = new SeededRandom(seed);
  const texts = many(12, () =>
    Buffer.concat(many(random.between(1, 9), () => random.pick(random.below(15) === 0 ? invalid : pieces))),
  );
  const values = texts.map((text, at) =>
    at % 4 === 1 ? Buffer.concat([Buffer.from(floods[at >> 2]!(random)), text]) : text,
  );
  const asked: Asked[] = [];
  for (const [line, value] of values.entries()) {
    const end = value.subarray(-120);
    // A flood is cut at both ends, since its first words are handled before it is known to be one.
    for (let start = 0; start < value.length; start = start === 60 ? Math.max(61, value.length - 120) : start + 1) {
      for (const length of [3, 4, 5, 7, 12, 40]) {
        const part = value.subarray(start, start + length);
        asked.push([line, part.toString('latin1'), containing(part)]);
      }
    }
    const row = rowOf(value);
    const characters = [...end.toString()];
    const cut = (from = random.below(characters.length)): string =>
      characters.slice(from, from + random.between(2, 9)).join('');
    for (const step of many(12, () => lineFilterOf(random, cut)))
      if (step.passes(row)) asked.push([line, step.text, pipelineOf(step.text).requirements.condition]);
  }
  requireFound(
    folder,
    seed,
    values.map((value) => ({ value })),
    asked,
  );
}

/** Needles are cut from ids at every offset, in lines, in attributes and behind escapes. */
export function checkIds(folder: string, seed: number): void {
  const random = new SeededRandom(seed);
  const lines: Line[] = [];
  const asked: Asked[] = [];
  const ask = (query: string): void =>
    void asked.push([lines.length - 1, query, pipelineOf(query).requirements.condition]);
  for (const text of many(3, () => textOfIds(random, 12))) {
    const value = Buffer.from(text);
    const first = lines.length;
    lines.push({ value: '', attributes: { note: text } }, { value });
    const decoded = Buffer.from(text.replaceAll(raw`\u0037`, '7').toLowerCase());
    for (let start = 0; start < value.length; start += 1) {
      for (const length of [5, 6, 7, 8, 17, 40]) {
        const isDecoded = random.below(3) === 0;
        const part = (isDecoded ? decoded : value).subarray(start, start + length);
        const condition = containing(part, isDecoded);
        for (const line of [first, first + 1]) asked.push([line, part.toString(), condition]);
      }
    }
    const cut = (from = random.below(text.length)): string =>
      text.slice(from, from + random.between(5, 14)).replaceAll(/[\\^].*/gs, '') || '0';
    for (const step of many(20, () => lineFilterOf(random, cut))) if (step.passes(rowOf(value))) ask(step.text);
  }
  const hash = idOf(random, '%'.repeat(random.between(12, 20)));
  lines.push({ value: `job=${hash} sku=\u212a123456` });
  ask(`| logfmt | job="${hash}"`);
  ask('|~ "(?i)k123456"');
  requireFound(folder, seed, lines, asked);
}

type Asked = readonly [line: number, needle: string, IndexCondition];

const rowOf = (value: Buffer): Row =>
  new Row({ value, labels: [], attributes: [], timestampNanos: 0n, topic: 'web', shard: 0, seq: 0, timeNanos: 0n });

function requireFound(folder: string, seed: number, lines: readonly Line[], asked: readonly Asked[]): void {
  const found = blocksOfLines(
    folder,
    lines,
    asked.map(([, , condition]) => condition),
  );
  for (const [at, [line, needle]] of asked.entries()) ok(found[at]!.includes(line), `seed ${seed} loses ${needle}`);
}

function lineFilterOf(random: SeededRandom, cut: () => string): Step {
  const escaped = (text: string): string => text.replaceAll(/[.[{+]/g, '\\$&').replaceAll('\n', '\\n');
  const expression = (source: string, ignoresCase: boolean): Step =>
    containsMatch([{ source, re2: source, ignoresCase }], false);
  return random.pick([
    () => contains(['nowhere', cut()], false),
    () => hasForm(['', cut(), ''], false),
    () => expression(escaped(cut().toUpperCase()), true),
    () => expression(escaped(cut().toLowerCase()), true),
    () => expression(`(?:nowhere|${escaped(cut())})[^#]*(?:${escaped(cut())})?`, random.below(2) === 0),
  ])();
}

const keys = [
  'f',
  'g',
  'f',
  'f_g',
  'f.g',
  'f-g',
  'f_extracted',
  '1',
  '',
  'é',
  'detected_level',
  '__error__',
  raw`\u0066`,
];
const numbers = ['503', '503.0', '503.50', '503.5', '5.03e2', '-0', '0', '0.0', '-1.250', '9007199254740993', '5030'];
const strings = [
  ...[
    'u4711',
    '+503',
    '0503',
    '503.',
    'true',
    'a b',
    '[1]',
    'Ошибка',
    raw`M\u00fcller`,
    raw`say \"panic\"`,
    raw`C:\\x41\n`,
  ],
  ...[
    raw`\ud800x`,
    raw`\x41bc\u0064ef`,
    '2027-01-01T04:33:20.000Z',
    '4bf92f3577b34da6a3ce929d0e0e4736',
    '\u001b[1mbo\u001b[0mld',
  ],
  ...[
    'a value that is longer than both of its ends together',
    raw`{\"g\":\"M\\u00fcller\",\"f\":503}`,
    raw`g=u4711 f=\"a b\"`,
  ],
];

function jsonOf(random: SeededRandom, depth = 0): string {
  const value = (): string =>
    random.pick([
      () => random.pick(numbers),
      () => `"${random.pick(strings)}"`,
      () => `"${random.pick(strings)}"`,
      () => random.pick(['true', 'null', '""', '{}', '[1]', '["u4711"]']),
      () => (depth < 2 ? jsonOf(random, depth + 1) : 'false'),
    ])();
  return `{${many(random.between(1, 3), () => `"${random.pick(keys)}":${value()}`).join(',')}}`;
}

function raggedLineOf(random: SeededRandom): Line {
  const pair = (): string =>
    `${random.pick(keys)}=${random.below(3) === 0 ? random.pick(numbers) : `"${random.pick(strings)}"`}`;
  const json = jsonOf(random);
  const cutAtValue = `{"g":1,"f":${random.pick(['true', '[1]', '{}', '503'])}`;
  const value = random.pick([
    ...[json, json, json, json, json.slice(0, random.below(json.length)), `${json} f=u4711`, cutAtValue],
    ...many(3, () => many(random.between(1, 3), pair).join(' ')),
    `{"g":"${random.pick(strings)}","_entry":"${random.pick(strings)}"}`,
    `{"f":503,"${'k'.repeat(500)}":{${many(40, (at) => `"${at}":1`).join(',')}}}`,
  ]);
  const stored = {
    [random.pick(['f', 'g', 'scope_f'])]: random.pick([...numbers, 'u4711', 'Müller', json, pair(), pair()]),
    scope_name: 'x',
  };
  return { value, attributes: random.below(4) === 0 ? stored : {} };
}

const parsers = [
  ...['| json', '| json', '| logfmt', '| logfmt --strict', '| json | logfmt', '| logfmt x="f.g", f', '| unpack', ''],
  ...['| json x="f.g", f="f"', '| json f="g", x="f[0]"', '| json | label_format x=f, f=g', '| json | drop f | logfmt'],
  ...[
    '| decolorize | logfmt',
    '| pattern `<_>:"<x>"<_>`',
    '| regexp `=(?P<f>\\S+)`',
    '| json | label_format f="{{.g}}!"',
  ],
  ...[
    '| json | line_format "{{.f}}" | json',
    '| logfmt | line_format "{{.f}}" | logfmt',
    '| json | line_format "{{.f}} {{.g}}"',
  ],
  '| logfmt | line_format "{{.f}}{{.g}}"',
  ...['| line_format "{{.f}}" | logfmt', '| line_format "{{.g}}" | json', '| unpack | logfmt', '| decolorize | unpack'],
  ...['| json x="f" | drop __error__', '| json x=`[""]`, f=`["1"]["é"]`', '| regexp `(?P<1>\\d+)` | keep _1'],
];

/** Returns filters that the record passes after the parser, or nearly so. */
function filtersFor(random: SeededRandom, parser: string, mode: string, { value, attributes }: Line): string[] {
  const entry = pipelineOf(parser + mode).run(recordOf(value, {}, attributes));
  const { parsed = [], attributes: own = [] } = entry?.fields() ?? {};
  const line = Buffer.from(entry?.line() ?? []).toString();
  const partOf = (text: string, from = random.below(text.length + 1)): string =>
    [...text].slice(from, from + 6).join('');
  const escaped = (text: string): string => text.replaceAll(/[\\.+[\]{}]/g, '\\$&');
  const filters = [...parsed, ...own].flatMap(([name, text]) => {
    const pattern = escaped(text);
    return [
      `| ${name}=${JSON.stringify(text)}`,
      `| ${name} = ${/^-?[\d.]+$/.test(text) ? text.replace(/\.$/, '') : 503}`,
      random.pick([
        `| g="nowhere" or ${name}=${JSON.stringify(text)}`,
        `| ${name}=~${JSON.stringify(`u1|u2|${pattern}`)}`,
        `| ${name}=~${JSON.stringify(`(?i)${pattern}.*`)}`,
        `| ${name}=~${JSON.stringify(`.*${escaped(partOf(text, 1))}.*`)}`,
        `| ${name}=~${JSON.stringify(`(?s).*${escaped(partOf(text))}.*`)}`,
        `|= anywhere ${JSON.stringify(partOf(`${name}=${text}`))}`,
        `|~ decoded ${JSON.stringify(`(?i)${escaped(partOf(text).toUpperCase())}`)}`,
        `| ${name} == ${Number.isFinite(Number(text)) ? Number(text) : 0}`,
      ]),
    ];
  });
  return [...filters, `|= ${JSON.stringify(partOf(line))}`, '| f="nowhere" or __error__!=""'];
}

/** The stages themselves, run on each record, are the oracle. */
export function checkValues(folder: string, seed: number): void {
  const random = new SeededRandom(seed);
  const lines = many(40, () => raggedLineOf(random));
  const queries = new Set<string>();
  for (const line of lines) {
    for (const parser of many(3, () => random.pick(parsers))) {
      const mode = random.pick(['', '', asInLoki, asInLoki, inErasureMode('')]);
      for (const filter of filtersFor(random, parser, mode, line)) queries.add(`{} ${parser} ${filter}${mode}`);
    }
  }
  const pipelines = [...queries].map(pipelineOf);
  const found = blocksOfLines(
    folder,
    lines,
    pipelines.map(({ requirements }) => requirements.condition),
  );
  const records = lines.map(({ value, attributes }) => recordOf(value, {}, attributes));
  // Only rows without attributes are narrowed, so the second segment has none.
  const works = [lines, lines.map(({ value }) => ({ value }))].map((each) => ({
    segment: writeLines(folder, each).segment,
  }));
  const batches = [batchOf(0, lines)];
  for (const [at, query] of [...queries].entries()) {
    const passing = (all: typeof records): number[] => [...all.keys()].filter((seq) => pipelines[at]!.run(all[seq]!));
    const expected = passing(records);
    const lost = expected.find((seq) => !found[at]!.includes(seq));
    ok(lost === undefined, `seed ${seed}: ${query} loses ${JSON.stringify(lines[lost ?? 0])}`);
    if (at % 4 > 0) continue;
    const input = { topic: 'web', shard: 0, range: { fromSeq: 0, toSeq: lines.length } };
    const search = { type: 'hits', query, time: allTime, direction: 'forward', limit: 99, bytesMax: 1e9 } as const;
    const inSegments = works.map((work) => {
      const output = searchSegments({ ...input, search, limits, works: [work], budgetMs: Infinity });
      return output.type === 'searched' && unpackHits(output.hits).map(({ seq }) => seq);
    });
    const inBatch = filterBatches({ ...input, query, batches, bytesMax: Infinity }).hits.map(({ seq }) => seq);
    const bare = passing(lines.map(({ value }) => recordOf(value)));
    deepStrictEqual([inBatch, ...inSegments], [expected, expected, bare], `seed ${seed}: ${query} loses a row`);
  }
}
