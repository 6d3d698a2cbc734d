/** Inputs on both sides of each threshold that a kernel shares with its twin. Random lines seldom meet one exactly. */
import type { Line } from '../services/query/segment/support.js';

const upTo = (end: number): number[] => Array.from({ length: end }, (_, at) => at);
const replaced = (text: string, at: number, character: string): string =>
  text.slice(0, at) + character + text.slice(at + 1);
const beginningsOf = (text: string): string[] => upTo(text.length).map((at) => text.slice(0, at + 1));

/** The first and the last digit and letter, the last hexadecimal one, and their neighbours in ASCII. */
const edgeCharacters = [...'/09:@AFGZ[`afgz{'];
const distinctLetters = 'zyxwvutsrqponmlkjihgfedcbaZYXWVUTS';
const timestamp = '2026-03-14T06:00:00Z';
const idWithDigits = (distinct: number): string => '123456789abc'.slice(0, distinct).padEnd(32, '1');

export const valuesAtThresholds: string[] = [
  // Only 16 bytes at each end are hashed.
  ...beginningsOf(distinctLetters),
  // A timestamp has at least 20 bytes, and is known by four of its separators.
  timestamp,
  timestamp.slice(0, -1),
  ...upTo(timestamp.length).map((at) => replaced(timestamp, at, 'x')),
  // A random id has 11 distinct digits in its first 32 bytes, and nothing else there but hyphens.
  ...[10, 11, 12].map(idWithDigits),
  idWithDigits(11).slice(0, -1),
  ...[0, 31, 32].map((at) => replaced(idWithDigits(12), at, 'x')),
  ...[31, 32].map((at) => replaced(idWithDigits(10), at, 'f')),
  ...[...edgeCharacters, '-'].flatMap((each) => [10, 11].map((distinct) => replaced(idWithDigits(distinct), 20, each))),
  // A hash has 12 hexadecimal digits or more, 7 of them distinct, and one a letter.
  ...['a12345600000', 'a1234560000', 'aA1234500000', '912345600000', 'F123456000000', 'a12345600000-', 'a12345600000g'],
  // A plain decimal has no leading zero and is not minus zero. It has a second key without trailing zeros.
  ...'0 00 01 10 0.0 0.10 1. .1 1.0 1.01 10.00 1.0x / 9 : 1./ 1.9 1.:'.split(' ').flatMap((text) => [text, `-${text}`]),
];

/** The hashes of these grams are 2 ** 28 - 1, the greatest that is always sampled, and 2 ** 28. */
const gramsAtLowHash = ['agaasldf', 'femmrezz'];
const surrogates = ['d7ff', 'd800', 'dbff', 'dc00', 'dfff', 'e000'];
const escapes = [
  ...['007f', '0080', '07ff', '0800', 'ffff'].map((unit) => `\\u${unit}`),
  ...surrogates.flatMap((first) => surrogates.map((second) => `\\u${first}\\u${second}`)),
  ...edgeCharacters.map((digit) => `\\x4${digit}`),
  // A text is decoded at most twice.
  ...[1, 2, 4].map((backslashes) => `${'\\'.repeat(backslashes)}u0041`),
];

export const textsAtThresholds: string[] = [
  // A word has at least 3 bytes, a gram 8, and a window of grams 16.
  ...beginningsOf(distinctLetters),
  ...upTo(16).flatMap((at) => [15, 16].map((length) => distinctLetters.slice(at, at + length))),
  ...gramsAtLowHash,
  ...[...edgeCharacters, '\x7f', '\x80', '\xbf', '\xc0'].map((character) => `one${character}two 1.${character}2`),
  ...escapes.map((escape) => `{"a":"before${escape}after"}`),
  ...['\\x4', '\\x41', '\\u004', '\\u0041'].map((escape) => `ends with${escape}`),
];

/** The keys of a field hash UTF-16, and the name of a field with a level has at most 256 characters. */
export const attributesAtThresholds: Line[] = [
  ...[...'\x7f\x80\u07ff\u0800\uffff\u{10000}\u{10ffff}'].map((a) => ({ a })),
  ...[256, 257].map((length) => ({ ['_level'.padStart(length, 'a')]: 'warn' })),
].map((attributes) => ({ value: 'line', attributes }));

const nested = (open: string, close: string, depth: number): string =>
  `{"a":${open.repeat(depth)}1${close.repeat(depth)}}`;
const repeated = (count: number): string => `{${Array<string>(count).fill('"a":1').join()}}`;

/** These lines lie on both sides of each limit of the parsers. */
export const linesAtLimits: string[] = [
  ...[199, 200].flatMap((depth) => [nested('[', ']', depth), nested('{"":', '}', depth)]),
  ...[10_000, 10_001].map(repeated),
  ...[4091, 4092].map((length) => `${' '.repeat(length)}ERROR`),
  `{"${'k'.repeat(200)}":${repeated(6000)}}`,
  // The copies of parents' keys may take 1 MiB. Without the padding, the kernel would leave such long keys to queries.
  ...['', 'k'].map((key) => `{"${'k'.repeat(128)}":${repeated(8192)},"${key}":{"a":1}}`.padEnd(2 ** 18)),
  ...[256, 257].flatMap((length) => [`${'k'.repeat(length)}=1`, `k=${'v'.repeat(length)}`]),
  // The level of JSON must end within 256 KiB, and its key may be five objects deep.
  ...[0, 1].map((beyond) => `{${'"level":"info'.padStart(256 * 1024 - 1 + beyond)}"}`),
  ...['{"rec":{"ord":{"level":{"na":{"me":"W"}}}}}', '{"rec":{"ord":{"le":{"vel":{"na":{"me":"W"}}}}}}'],
  // In a header, a time takes more than 8 bytes, a word more than 3, and a rare level follows at most one word.
  ...['6:00:00', '06:00:00', '06:00:00 abc', '06:00:00 abcd'].map((header) => `${header} info then ERROR`),
  ...['main', 'main loop'].map((header) => `${header} LOG [app] started`),
  ...[...'\x1f ?@~\x7f'].flatMap((byte) => [`\x1b[1${byte}mERROR`, `info\x1b[1${byte}: then ERROR`]),
];
