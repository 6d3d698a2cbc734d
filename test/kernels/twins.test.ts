/** What the kernels write into a segment is what the plain TypeScript of queries makes of the same records. */
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { messageFieldKey } from '../../src/lib/base/marks.js';
import { Codec } from '../../src/lib/base/ports/compressor.js';
import { withoutEndPunctuation } from '../../src/lib/parsers/common/logfmt.js';
import { RecordReader } from '../../src/lib/records/reader.js';
import { labelName } from '../../src/services/query/common/records.js';
import { holdsWhenPlain, sentBytesOf, someDecoded, type Text } from '../../src/services/query/common/searched-text.js';
import { stripeCounts, stripeOf, type FilterKind, type FilterShape } from '../../src/services/query/filter/bloom.js';
import { Probe } from '../../src/services/query/filter/byte-probe.js';
import { addGramKeysBetweenIds, addIdKeys } from '../../src/services/query/filter/id-keys.js';
import { keysOfField } from '../../src/services/query/filter/keys.js';
import { addOperatorKeys } from '../../src/services/query/filter/operator-keys.js';
import {
  endOfPlainDecimal,
  isHash,
  keyOfOddName,
  keyOfOtherValues,
  keyOfValue,
  seedOf,
  seedsBeforeUnderscores,
} from '../../src/services/query/filter/value-keys.js';
import { foldBeyondAscii, LetterGrams } from '../../src/services/query/filter/words.js';
import { detectLevel } from '../../src/services/query/pipeline/detected-level.js';
import { jsonParser, notAnObject } from '../../src/services/query/pipeline/json.js';
import { logfmtPairsParser } from '../../src/services/query/pipeline/logfmt.js';
import { lineOf } from '../../src/services/query/pipeline/needle.js';
import type { BytesParser } from '../../src/services/query/pipeline/parser.js';
import { KnownAttributes, readLabels } from '../../src/services/query/records/fields.js';
import { readDirectory } from '../../src/services/query/segment/directory.js';
import { readFieldList, type FieldKind } from '../../src/services/query/segment/field-list.js';
import { bytesInMemory, PartFile } from '../../src/services/query/segment/part-file.js';
import { readValues, unknownCode } from '../../src/services/query/segment/values.js';
import { encodeSegment } from '../../src/services/query/segment/write/encode.js';
import { SeededRandom, testSeed } from '../integration/support/random.js';
import { textOfIds } from '../services/query/filter/id-texts.js';
import { batchOfBytes } from '../services/query/records/batches.js';
import { batchOf, contentOf, field, randomHex, storedOf, type Line } from '../services/query/segment/support.js';
import { rounds } from '../support/rounds.js';
import { anyLines, linesWithLikeAttributes } from './lines.js';
import { attributesAtThresholds, linesAtLimits, textsAtThresholds, valuesAtThresholds } from './thresholds.js';

const parsers = { json: jsonParser({ text: '' }), logfmt: logfmtPairsParser(false) };
const options = { topic: 'web', blockBytes: 2 ** 24, textlessWeightMin: Infinity, nameOf: () => '' };
const unknown = '(unknown)';

/** The lines have one source and fill one block, so the rows are in their order. */
function build(lines: readonly Line[]) {
  const batch = batchOf(0, lines);
  const content = contentOf(batch);
  const { bytes } = encodeSegment([{ facts: storedOf(batch).facts, content }], options);
  const file = new PartFile(bytesInMemory(bytes));
  const directory = readDirectory(file.read(file.directoryPart));
  const block = directory.groups[0]!.blocks[0]!;
  const text = file.bytesOf(block.text);
  const reader = new RecordReader().open(content, true);
  let end = 0;
  const records = lines.map(({ value }) => {
    reader.next();
    reader.enter();
    const labels = readLabels('web', content, reader.labelsStart(), reader.labelsEnd());
    const attributes = new KnownAttributes().read(labels, content, reader.attributesStart, reader.attributesEnd);
    const line = { bytes: text, start: end, end: (end += Buffer.byteLength(value)) };
    return { ...line, labels, attributes: () => attributes, seq: 0, timeNanos: () => 0n };
  });
  const stored = records
    .flatMap((record) => [record.labels, record.attributes()])
    .flatMap((fields) => [...fields, ...(fields.odd ?? []).map(({ name, value }) => [name, value] as const)]);
  return { bytes, file, directory, block, records, stored };
}

type Built = ReturnType<typeof build>;

function forAnyLines(check: (built: Built) => void): void {
  const property = fc.property(fc.noShrink(fc.noBias(fc.nat())), (seed) =>
    check(build(anyLines(new SeededRandom(seed), 40))),
  );
  fc.assert(property, { numRuns: rounds(40, 400) });
}

function columnsByRow({ file, directory, records }: Built, kind: FieldKind): Record<string, string>[] {
  const rows = records.map((): Record<string, string> => ({}));
  for (const [name, column] of readFieldList(file.read(directory.groups[0]!.parts.fields))[kind]) {
    const values = typeof column === 'object' ? readValues(file.read(column), new Uint16Array(rows.length)) : column;
    rows.forEach((row, at) => {
      const text =
        typeof values !== 'object'
          ? values
          : values.codes[at] === unknownCode
            ? undefined
            : values.text(values.codes[at]!);
      if (text !== '') row[name] = text ?? unknown;
    });
  }
  return rows;
}

function rowOf(fields: readonly { name: string; value: Buffer | string }[]): Record<string, string> {
  const row: Record<string, string> = {};
  for (const { name, value } of fields) {
    if (name === '__error__' || name.length > 256) row[''] = unknown;
    else if (value.length > 0) row[name] ??= Buffer.byteLength(value) > 256 ? unknown : value.toString();
  }
  return row;
}

const fieldsOf = (parser: BytesParser) =>
  Array.from({ length: parser.count() }, (_, index) => {
    const shown = { ...lineOf('') };
    parser.showKey(index, shown);
    const key = shown.bytes.toString('utf8', shown.start, shown.end);
    parser.showValue(index, shown);
    const { bytes, start, end } = shown;
    const isCompound = start === end && Buffer.from('[{').includes(bytes[start]!);
    return { key, name: parser.name(index), value: Buffer.from(bytes.subarray(start, end)), isCompound };
  });

function expectColumns(built: Built): void {
  const [attributes, json, logfmt] = (['attributes', 'json', 'logfmt'] as const).map((kind) =>
    columnsByRow(built, kind),
  );
  built.records.forEach((record, row) => {
    const failure = parsers.json.read(record);
    parsers.logfmt.read(record);
    const stored = [...record.attributes(), ['detected_level', detectLevel(record)] as const];
    expect(
      [attributes![row], json![row], logfmt![row]],
      record.bytes.toString('utf8', record.start, record.end),
    ).toEqual([
      rowOf(stored.map(([name, value]) => ({ name, value }))),
      failure ? { __error__: failure === notAnObject ? failure.error : unknown } : rowOf(fieldsOf(parsers.json)),
      rowOf(fieldsOf(parsers.logfmt)),
    ]);
  });
}

it('has the attributes, the level, and the fields of JSON and logfmt in its columns', () => {
  forAnyLines(expectColumns);
  expectColumns(build(linesAtLimits.map((value) => ({ value }))));
});

it.each([
  [2048, 1, true],
  [2049, 1, false],
  [2049, 2, true],
])('with %i hashes in %i rows each, a column is kept: %s', (count, repeats, isKept) => {
  const jobAt = (row: number): string => `0abcdef${10_000 + Math.floor(row / repeats)}`;
  const built = build(Array.from({ length: count * repeats }, (_, row) => ({ value: `job=${jobAt(row)}` })));
  expect(columnsByRow(built, 'logfmt')[0]).toEqual({ job: isKept ? jobAt(0) : unknown });
});

function bloomBits(keys: Iterable<number>, stripes: number, { stripeBytes, probes }: FilterShape): string {
  expect(stripeBytes).toBeGreaterThan(0);
  const bits = Buffer.alloc(stripes * stripeBytes);
  for (const key of keys) {
    for (let probe = 0, state = key; probe < probes; probe += 1) {
      state = Math.imul(state ^ (state >>> 15), 0x2c1b3c6d) + 1;
      const bit = Math.floor(((state >>> 1) * stripeBytes) / 2 ** 28);
      bits[stripeOf(key, stripes) * stripeBytes + (bit >> 3)]! |= 1 << (bit & 7);
    }
  }
  return bits.toString('hex');
}

function expectFilter({ file, directory, block }: Built, kind: FilterKind, keys: Iterable<number>): void {
  const bits = Buffer.concat(directory.stripes[kind].map((part) => file.bytesOf(part)));
  expect(bits.toString('hex')).toBe(bloomBits(keys, stripeCounts[kind], block[kind]));
}

/** Returns each line and each `name=value`, their decoded forms, and those of each without colour codes. */
const searchedTexts = ({ records, stored }: Built): Buffer[] =>
  [...records, ...stored.map((pair) => lineOf(pair.join('=')))].flatMap((text) => {
    const forms: Buffer[] = [];
    const add = ({ bytes, start, end }: Text): boolean => forms.push(Buffer.from(bytes.subarray(start, end))) < 0;
    add(text);
    holdsWhenPlain(text, add);
    someDecoded(text, (form) => add(form) || holdsWhenPlain(form, add));
    return forms;
  });

function expectGrams(built: Built): void {
  const keys = new Set(built.stored.flatMap(([name, value]) => [...keysOfField(name, value)]));
  const ids = new Set<number>();
  for (const text of searchedTexts(built)) {
    addGramKeysBetweenIds(keys, text);
    addOperatorKeys(keys, text);
    addIdKeys(ids, text);
  }
  for (const line of searchedTexts({ ...built, stored: [] })) addOperatorKeys(keys, line, true);
  expectFilter(built, 'ids', ids);
  expectFilter(built, 'grams', keys);
}

it('has the grams of each text, and none that reach into its neighbours', () => forAnyLines(expectGrams));

it('has the grams of ids, wherever they lie in a line', () => {
  const random = new SeededRandom(testSeed());
  for (let round = 0; round < rounds(100, 2000); round += 1)
    expectGrams(build([{ value: textOfIds(random, 12) }, { value: textOfIds(random, 2) }]));
});

it('keeps the grams while their table grows', () => expectGrams(build([{ value: randomHex(1)(60_000) }])));

it('gives the filter up above two million grams, and the next build works', () => {
  const small = anyLines(new SeededRandom(1), 10);
  const { bytes } = build(small);
  expect(build([{ value: new SeededRandom(1).bytes(4_000_000).toString('base64') }]).block.ids.stripeBytes).toBe(0);
  expect(build(small).bytes.equals(bytes)).toBe(true);
});

/** Returns the names under which a record has an array or several fields. */
function oddNamesOf(record: Built['records'][number]): string[] {
  const names: string[] = [];
  for (const fields of [record.labels, record.attributes()]) {
    const taken = fields === record.labels ? new Set(['topic']) : record.labels;
    const hidden = (fields.odd ?? []).filter(({ isHidden }) => isHidden);
    for (const { key, value } of fields.sent ?? []) {
      const name = labelName(key);
      const isDisplacedTwice = taken.has(name) && taken.has(`${name}_extracted`);
      if (value !== '' && (isDisplacedTwice || /^\[.*\]$/s.test(value))) names.push(name);
      if (value !== '' && name === messageFieldKey) names.push(labelName(value));
    }
    names.push(...hidden.map(({ key }) => labelName(key)));
  }
  for (const parser of Object.values(parsers)) {
    const isValid = parser.read(record) === undefined;
    const seen = new Set<string>();
    for (const [index, { name, value }] of fieldsOf(parser).entries()) {
      if ('isArray' in parser && parser.isArray(index)) names.push(name);
      if (!isValid || value.length === 0 || name === '__error__' || name.length > 256) continue;
      if (seen.has(name)) names.push(name);
      seen.add(name);
    }
  }
  return names;
}

function expectValueKeys(built: Built): void {
  const parsed = built.records.flatMap((record) =>
    Object.values(parsers).flatMap((parser) => (parser.read(record), fieldsOf(parser))),
  );
  const bare = built.records.flatMap((record) => {
    parsers.logfmt.read(record);
    return fieldsOf(parsers.logfmt).map((each) => ({
      ...each,
      value: Buffer.from(withoutEndPunctuation(each.value.toString('latin1')), 'latin1'),
    }));
  });
  // A field that has got a suffix is in the filter without it too.
  const asSent = built.records
    .flatMap((record) => [...(record.labels.sent ?? []), ...(record.attributes().sent ?? [])])
    .map(({ key, value }) => [labelName(key), value] as const);
  const stored = [...built.stored, ...asSent].map(([name, value]) => ({
    key: name,
    name,
    value: Buffer.from(value),
    isCompound: false,
  }));
  const keys = new Set(built.records.flatMap(oddNamesOf).map(keyOfOddName));
  for (const { key, name, value, isCompound } of [...parsed, ...bare, ...stored]) {
    const seed = seedOf(name);
    if (key.includes('.')) for (const parent of seedsBeforeUnderscores(name)) keys.add(keyOfOtherValues(parent));
    if (key.startsWith('.')) keys.add(keyOfOtherValues(seedOf('_')));
    if (isCompound) keys.add(keyOfOtherValues(seed));
    if (value.length === 0) continue;
    const plainEnd = endOfPlainDecimal(value, 0, value.length);
    if (!isHash(value.toString())) keys.add(keyOfValue(seed, value, 0, value.length));
    keys.add(plainEnd < 0 ? keyOfOtherValues(seed) : keyOfValue(seed, value, 0, plainEnd));
  }
  keys.delete(-1);
  expectFilter(built, 'values', keys);
}

it('has the keys of all values', () => forAnyLines(expectValueKeys));

it('has the columns and keys of attributes whose names repeat with new values', () => {
  const random = new SeededRandom(testSeed());
  for (let round = 0; round < rounds(40, 400); round += 1) {
    const built = build(linesWithLikeAttributes(random, 40));
    expectColumns(built);
    expectGrams(built);
    expectValueKeys(built);
  }
});

it('names the same attributes anew for each source', () => {
  const lines = [{ a: 'web' }, { b: 'web' }].map((labels) => ({ value: 'up', labels, attributes: { a: '1' } }));
  expectColumns(build(lines));
});

it('finds the levels of more different numbers than it remembers', () => {
  const levelAt = (row: number): string => String((5 * row) % 30_000);
  expectColumns(
    build(Array.from({ length: 7000 }, (_, row) => ({ value: 'up', attributes: { level: levelAt(row) } }))),
  );
});

it('marks the name of the field that became the line', () =>
  expectValueKeys(build([{ value: 'up', attributes: { _message_field: '5.tëxt' } }])));

it.each(['a', 'an', 'any text?>~', 'all \u00ff bytes'])('has the grams of %j, which a field has in Base64', (text) => {
  const name = 'kafka_header_base64_id';
  const built = build([{ value: 'up', attributes: { [name]: Buffer.from(text).toString('base64') } }]);
  const { bytes } = sentBytesOf(...built.stored.at(-1)!)!;
  expect(bytes.toString()).toBe(text);
  expectGrams({ ...built, stored: [...built.stored, [name, text]] });
});

// Each value has a filter of its own, in which no other key can set its bits.
it.each(valuesAtThresholds)('has the keys of the value %j, which is at a threshold', (value) =>
  expectValueKeys(build([{ value: JSON.stringify({ value }) }])),
);

function expectWords(built: Built): void {
  const [words, letters] = [new Set(['']), new LetterGrams()];
  for (const text of searchedTexts(built)) {
    const folded = text
      .toString('latin1')
      .replaceAll(/\d/g, '0')
      .replaceAll(/[A-Z]/g, (letter) => letter.toLowerCase());
    for (const match of folded.match(/(?:[a-z0\x80-\xff]|(?<=0)\.(?=0)){3,}/g) ?? []) {
      const word = Buffer.from(match, 'latin1');
      const end = foldBeyondAscii(word, 0, word.length);
      words.add(word.toString('latin1', 0, end));
      letters.addWord(word, 0, end);
    }
  }
  const { text, sketch } = built.directory.words!;
  expect(built.file.bytesOf(text).toString('latin1', 1).split('\n').sort()).toEqual([...words].sort());
  expect(Buffer.from(sketch.bits).toString('hex')).toBe(bloomBits(letters.grams, 1, sketch));
}

it('lists the words of each text, and has their letters in the sketch', () => {
  const property = fc.property(fc.noShrink(fc.noBias(fc.nat())), (seed) => {
    // A dot at the edge of a line would join the digits of its neighbour. So few lines leave no word unlisted.
    const lines = anyLines(new SeededRandom(seed), 8).flatMap((line) => [line, { ...line, value: 'z' }]);
    expectWords(build(lines));
  });
  fc.assert(property, { numRuns: rounds(60, 600) });
});

it.each([...textsAtThresholds.map((value) => ({ value })), ...attributesAtThresholds])(
  'has the columns, grams and words of %j, which is at a threshold',
  (line) => {
    const built = build([line]);
    expectColumns(built);
    expectGrams(built);
    expectWords(built);
  },
);

it('splits a batch into the rows that TypeScript makes of it', () => {
  const pairs = fc.dictionary(fc.constantFrom('app', 'pod'), fc.constantFrom('', 'web', 'x'.repeat(130)));
  const line = fc.record(
    {
      value: fc.string({ maxLength: 200, size: 'max' }),
      timeNanos: fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n),
      labels: pairs,
      attributes: pairs,
    },
    { requiredKeys: ['value'] },
  );
  const property = fc.property(fc.array(line, { minLength: 1 }), (lines) => {
    const usual = contentOf(batchOf(0, lines));
    // The kernel leaves a batch with an unused label set to TypeScript.
    const [byKernel, byTwin] = [usual, Buffer.concat([usual, field(0x12, Buffer.alloc(0))])].map((content) => {
      const { facts } = storedOf(batchOfBytes(0, lines.length, content, Codec.zstdLabels));
      const file = new PartFile(bytesInMemory(encodeSegment([{ facts, content }], options).bytes));
      return readDirectory(file.read(file.directoryPart)).groups;
    });
    expect(byKernel).toEqual(byTwin);
  });
  fc.assert(property, { numRuns: rounds(40, 400) });
});

it('finds the first place of a probe', () => {
  // The last four letters are the neighbours of the capitals, and what those become with the bit of lower case.
  const letter = fc.constantFrom(...'aaaaaaAAzZ\xe1\xc1@[`{');
  const texts = fc.string({ unit: letter, minLength: 41, maxLength: 150, size: 'max' });
  const lower = (text: string): string => text.replaceAll(/[A-Z]/g, (capital) => capital.toLowerCase());
  const lengths = fc.constantFrom(1, 2, 3, 5, 15, 16, 17, 33, 64);
  const places = fc.tuple(fc.nat(40), fc.nat(40), fc.nat(40), fc.nat(100));
  const property = fc.property(
    texts,
    fc.boolean(),
    lengths,
    places,
    (text, ignoresCase, length, [cut, start, rest, changed]) => {
      const folded = ignoresCase ? lower(text) : text;
      const bytes = Buffer.from(folded.slice(cut, cut + length), 'latin1');
      if (changed < bytes.length) bytes[changed] = 0x60;
      const end = text.length - rest;
      expect(new Probe({ bytes, ignoresCase }).find(Buffer.from(text, 'latin1'), start, end)).toBe(
        folded.slice(0, end).indexOf(bytes.toString('latin1'), start),
      );
    },
  );
  fc.assert(property, { seed: testSeed(), numRuns: rounds(1000, 10_000) });
});

it('has more probes in use than their memory has slots', () => {
  const words = Array.from({ length: 600 }, (_, at) => `<${at}>`);
  const text = Buffer.from(words.join(''));
  const probes = words.map((word) => new Probe({ bytes: Buffer.from(word), ignoresCase: false }));
  const places = [...probes, ...probes].map((probe) => probe.find(text, 0, text.length));
  expect(places).toEqual([...words, ...words].map((word) => text.indexOf(word)));
});
