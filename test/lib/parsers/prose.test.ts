import { expect, it } from 'vitest';
import { LogfmtPairs } from '../../../src/lib/parsers/common/logfmt.js';
import { levelOfLine } from '../../../src/lib/parsers/level-of-line.js';
import { levelSpellings, levelWords } from '../../../src/lib/parsers/level.js';

const prose = 'host-17 worker started reconnecting, terror 9e31c44 ';
const levelOf = (line: string) => levelOfLine(Buffer.from(line), 0, Buffer.byteLength(line));

it.each([
  ['nothing else', undefined],
  ['then level=warn', 'warn'],
  ["then 'level': 'debug'", 'debug'],
  ['then {"level":"fatal"}', 'fatal'],
  ['then "level=warn" level=error', 'error'],
  ['then \\" level=info', 'info'],
  ['then \x1b[31mERROR\x1b[0m', 'error'],
  ['then E0314 06:00:00.000 failed', 'error'],
  ['then a=b and more words warning', 'warn'],
  ['then myerror errors', undefined],
])('finds the level behind prose: %j', (rest, level) => {
  expect(levelOf(prose + rest)).toBe(level);
});

it('finds every spelling of a level behind prose', () => {
  for (const word of levelSpellings)
    expect(levelOf(`${prose}then level=${word}`), word).toBe(levelWords.get(Buffer.from(word), 0, word.length)!.level);
  for (const word of ['Panic', 'notice', 'DBG', 'FTL', '[crit]', '<silly>'])
    expect(levelOf(`${prose}then ${word}`), word).toBeDefined();
});

it('finds the pairs of logfmt between prose, and none in a quoted value or behind a quote', () => {
  const bytes = Buffer.from(`${prose}a=1 so "it b="x c=2" goes"d=3 on e=4=5 and\tf=6 to g=7`);
  const pairs = new LogfmtPairs('skipping');
  pairs.read(bytes, 0, bytes.length - ' g=7'.length);
  const found = Array.from({ length: pairs.count }, (_, at) =>
    bytes.toString('utf8', pairs.keyStart(at), pairs.valueEnd(at)),
  );
  expect(found).toEqual(['a=1', 'b="x c=2"', 'f=6']);
});
