/** Lines that are made of the pieces on which the parsers decide, in any order, and often damaged. */
import { keyList, levelSpellings } from '../../src/lib/parsers/level.js';
import type { SeededRandom } from '../integration/support/random.js';
import { randomHex, type Line } from '../services/query/segment/support.js';

const levels = levelSpellings.flatMap((word) => [word, word.toUpperCase(), word[0]!.toUpperCase() + word.slice(1)]);
const levelKeys = [...keyList.flatMap(([names]) => names.split(' ')), '@l', '@t', 'L', 'PRIORITY', 'Category'];
const keys = 'a,b,a.b,a_b,.a,,1a,é😀,level,log,msg,severity,app_level,topic,a_extracted,__error__,detected_level'.split(
  ',',
);
const numbers = '0 -0 3 07 30 50 400 1.1 1.50 2.0 1. -1e5 1E+2 1e - NaN -Infinity 0.12345678901234567'.split(' ');
const escapes =
  String.raw`\" \\ \n \/ \' \q \x41 \xc5\xbf \u00e9 \u0026 \u212a \ud83d\ude00 \ud83d \u12 \\n \\u0041 \\\"`.split(' ');
const punctuation = [...'      ="\':,.-_/?&%|<>[]{}!\t\n\0\\', ' - ', ': ', '  |', ' [', '\x1b[31m', '\ufeff'];
const words = [
  ...'E W I x ab the request Retry3 10.9.8.7 0xdeadbeef a1z2c3 Größe ПРИВЕТ 登录失败 \u212a \u017f /logs?a=b <3>'.split(
    ' ',
  ),
  ...['E0314 06:00', 'I20260314 06:00', 'W0000 06:00', '03-17 16:13 812 840 ', '2026-03-14T06:00:00.000Z'],
  ...['4bf92f3577b34da6a3ce929d0e0e4736', '0'.repeat(32)],
];

export function anyLines(random: SeededRandom, count: number): Line[] {
  const some = <Item>(most: number, make: () => Item): Item[] => Array.from({ length: random.below(most + 1) }, make);
  const of = (...lists: string[][]): string => random.pick(random.pick(lists));
  const key = (): string => of(keys, keys, levelKeys);
  const word = (): string =>
    random.below(25) === 0
      ? 'Long'.repeat(80).slice(0, random.below(random.pick([20, 110, 320])))
      : of(levels, words, numbers);
  const text = (): string => some(3, () => (random.below(3) === 0 ? of(escapes, [' ']) : word())).join('');
  const prose = (): string => some(12, () => word() + some(2, () => of(punctuation)).join('')).join('');
  const header = (): string => {
    const [before, after] = random
      .pick(['[,]', '<,>', '| , |', '\t,\t', ',:', ' , ', ', - ', '[a:,]', ',/', ',!'])
      .split(',');
    return `${of(words, [''])}${before}${of(levels, ['E', 'W'])}${after}${prose()}`;
  };
  const pairs = (): string =>
    some(6, () => `${key()}=${random.below(3) === 0 ? `"${text()}"` : word()}`).join(of([' '], [' '], punctuation));
  const space = (): string => (random.below(8) === 0 ? of([' ', '\n\t\r']) : '');
  const object = (depth = 0): string =>
    `{${some(4, () => `${space()}"${random.below(20) === 0 ? text() : key()}"${space()}:${space()}${value(depth + 1)}${space()}`).join()}}`;
  const value = (depth: number): string =>
    random.pick([
      () => `"${text()}"`,
      () => JSON.stringify(word()),
      () => of(numbers, ['true', 'false', 'null']),
      () => (depth > 3 ? '{}' : object(depth)),
      () => (depth > 3 ? '[ ]' : `[${some(2, () => value(depth + 1)).join()}]`),
    ])();
  const wrapped = (): string => JSON.stringify({ [of(['log', 'msg'])]: random.pick([object, header])() });
  const line = (): Buffer => {
    const part = (): string => random.pick([prose, header, pairs, pairs, object, object, object, wrapped])();
    const bytes = Buffer.from(
      random.below(4) === 0 ? random.pick([part, () => ''])() + of(punctuation) + part() : part(),
    );
    if (random.below(8) === 0)
      bytes[random.below(bytes.length + 1)] = random.pick([random.below(256), of(punctuation).charCodeAt(0)]);
    return random.below(8) === 0 ? bytes.subarray(0, random.below(bytes.length + 1)) : bytes;
  };
  const fields = (): Record<string, string> => Object.fromEntries(some(3, () => [key(), random.pick([word, text])()]));
  const labels = fields();
  let attributes = {};
  return Array.from({ length: count }, () => {
    if (random.below(2) === 0) attributes = random.below(2) === 0 ? fields() : {};
    return { value: line(), labels, attributes };
  });
}

/** These lines have more shapes, keys and ids than a block or a group remembers, and shapes that differ only in their holes. */
export function linesBeyondCaches(): Line[] {
  const hex = randomHex(7);
  return Array.from({ length: 3000 }, (_, at) => ({
    value: JSON.stringify({
      level: 'info',
      id: hex(at % 8 === 0 ? 16 : 1),
      [`key${at % 1100}`]: at % 3 === 0 ? [] : 1,
    }),
    labels: { pod: `web-${(at >> 9) % 3}` },
    attributes: at % 50 < 3 ? {} : { request: `number ${at >> 1}` },
    ...(at % 2 === 0 && { timeNanos: BigInt(at) }),
  }));
}

/** Neighbours mostly have the same attributes with other values, as the records of JSON with a message field do. */
export function linesWithLikeAttributes(random: SeededRandom, count: number): Line[] {
  const of = (...lists: string[][]): string => random.pick(random.pick(lists));
  const someKeys = (): string[] =>
    Array.from({ length: random.below(5) }, () => of(keys, levelKeys, ['_message_field', 'topic_extracted']));
  const value = (): string => of(levels, numbers, numbers, words, ['', '[1]', '[2]', `info${'語'.repeat(30)}`]);
  const labels = { a: 'web' };
  let names = someKeys();
  return Array.from({ length: count }, () => {
    if (random.below(8) === 0) names = random.pick([someKeys(), names.slice(0, -1), [...names, of(keys)]]);
    return { value: 'up', labels, attributes: Object.fromEntries(names.map((name) => [name, value()])) };
  });
}
