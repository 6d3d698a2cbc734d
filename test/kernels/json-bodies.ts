/** Bodies of JSON Lines and bulk requests. Most objects are valid, and their keys meet each other and the named fields. */
import type { SeededRandom } from '../integration/support/random.js';

export const nowMs = 1_700_000_100_000;
export const fieldNames = ['m', 't', 'a', 'b', 'a.b', 'a.a', 'é', '', '.a', 'time_utc', 'parse_error', 'list', 'time'];

/** The kernel gets only bodies that are larger than this object. */
export const filler = `{"m":"${'x'.repeat(8192)}"}`;

const keys = [...fieldNames, 'm', 'm', 'a', String.raw`\u006d`, String.raw`\u00e9`, 'a key of more than sixteen bytes'];
const times = [
  ...['"2023-11-14T22:13:20.123456789Z"', '"2023-11-14 22:13:20"', '"2023-10-29T02:30:00+01:00"', '1700000000.25'],
  ...['"1700000000123456789"', '"14/Nov/2023:22:13:20 +0000"', '"1970-01-02T00:00:00Z"', '"9999-01-01"', '"soon"', '5'],
];
const scalars = ['0', '-0', '12', '-1.50', '1e9', '2E-3', 'true', 'false', 'null', 'NaN', '-Infinity', '"null"'];
const pieces = [
  ...['x', 'secret', ' ', 'é', '日本語', '😀', '\x7f', '}{', '2023-11-14T22:00:00Z ', 'plain words '.repeat(12)],
  ...String.raw`\" \\ \/ \b \f \n \r \t \u0000 \u00E9 \u20ac \ud83d\ude00 \ud83d \ude00`.split(' '),
];
/** These are bytes, written as Latin-1. */
const damage = [
  ...'"\\{}[],:.-+e0u\'\n\t\0\x1f \x80\xc3\xff',
  ...[
    '',
    '\xc0\x80',
    '\xed\xa0\x80',
    '\xf4\x90\x80\x80',
    '\xe0\x9f\xbf',
    '\xef\xbb\xbf',
    '\\u12',
    '\\x41',
    'a\0b\0c\0d\0',
  ],
];

const some = <Item>(random: SeededRandom, countMax: number, make: () => Item): Item[] =>
  Array.from({ length: random.below(countMax + 1) }, make);

/** Returns a date or a count, which is often at the edge of a month, and may have a wrong character. */
export function anyTime(random: SeededRandom): string {
  const two = (most: number): string => String(random.below(most + 1)).padStart(2, '0');
  const fraction = random.pick([
    '',
    '',
    '.',
    ',5',
    `.${String(random.uint32()).repeat(random.pick([1, 3, 7]))}`,
    '.042',
  ]);
  const date = `20${two(24)}-${random.pick(['02', two(13)])}-${random.pick([two(32), two(32), '29', '31'])}`;
  const zone = random.pick(['Z', 'Z', '', 'z', '+02', `+${two(24)}:${two(60)}`, `-${two(24)}${two(60)}`]);
  const text =
    random.below(3) > 0
      ? `${date}${random.pick([...'TTT t'])}${two(24)}:${two(60)}:${two(61)}${fraction}${zone}`
      : `${random.between(9e8, 18e8)}${'1234567890'.slice(0, random.pick([0, 3, 6, 9, random.below(11)]))}${fraction}`;
  if (random.below(4) > 0) return text;
  const at = random.below(text.length);
  return text.slice(0, at) + random.pick([...'09/:-+.eZ ', '']) + text.slice(at + 1);
}

function anyValue(random: SeededRandom, blank: () => string, depth: number): string {
  const kind = random.below(depth < 4 ? 10 : 7);
  if (kind < 4) return `"${some(random, 3, () => random.pick(pieces)).join('')}"`;
  if (kind < 7) return random.pick(kind === 6 ? times : scalars);
  if (kind < 9) return anyObject(random, blank, depth + 1);
  return `[${blank()}${some(random, 3, () => anyValue(random, blank, depth + 1)).join(`,${blank()}`)}]`;
}

function anyObject(random: SeededRandom, blank: () => string, depth: number): string {
  const members = some(random, depth === 0 ? 9 : 3, () => {
    const key = random.pick(keys);
    const value =
      key.startsWith('t') && random.below(5) > 0 ? JSON.stringify(anyTime(random)) : anyValue(random, blank, depth);
    return `${blank()}"${key}"${blank()}:${blank()}${value}`;
  });
  if (depth === 0 && random.below(3) > 0) members.push(`"t":${nowMs}`, ...some(random, 1, () => '"a":"web"'));
  return `{${members.join(`${blank()},`)}${blank()}}`;
}

export function anyJsonBody(random: SeededRandom, format: 'json' | 'bulk'): Buffer {
  const blanks = random.pick([[''], [''], ['', ' ', '\t', '\r'], format === 'json' ? ['', '\n  '] : [' ']]);
  const objects = Array.from({ length: random.between(1, 30) }, () => {
    const text = Buffer.from(anyObject(random, () => random.pick(blanks), 0)).toString('latin1');
    if (random.below(5) > 0) return text;
    const at = random.below(text.length);
    return text.slice(0, at) + random.pick(damage) + text.slice(at + random.pick([0, 1, 1, text.length]));
  });
  objects.splice(random.below(objects.length + 1), 0, filler);
  const action = (): string => `{"index":{"_index":"${random.pick(['web', 'web-2023.11.14'])}"}}\n`;
  const layouts = [
    ...['\n', '\n', '\n', '\r\n', '\n\n', ''].map((end) => objects.join(end) + random.pick([end, ''])),
    `\xef\xbb\xbf${objects.join('\n')}\n`,
    `[${objects.join(',')}]`,
    `{"list":[${objects.join(',\n')}]}\n`,
  ];
  const bulk = ['{}', ...objects].map((object) => `${action()}${object}\n`).join('');
  return Buffer.from(format === 'json' ? random.pick(layouts) : bulk, 'latin1');
}
