import fc from 'fast-check';
import { expect, it } from 'vitest';
import { lineOf } from '../../../../src/services/query/pipeline/needle.js';
import { regexpParser } from '../../../../src/services/query/pipeline/regexp-parser.js';
import { compileRegexp } from '../../../../src/services/query/pipeline/regexp/regexp.js';
import { compilationOf } from '../../../../src/services/query/pipeline/stage.js';
import { SeededRandom, testSeed } from '../../../integration/support/random.js';
import { rounds } from '../../../support/rounds.js';
import { times } from '../naive/random-records.js';
import { labelsOf, recordOf, run } from './records.js';

const atoms =
  String.raw`a b k ab é 数 😀 . (?s:.) \d \w \S [^a] [a-é] \pL (?i:k) (?i:É) \x{FFFD} \b \B ^ $ (?m:^) (?m:$) (?:)`.split(
    ' ',
  );
const pieces = [...'aabbkK1 \néÉ数😀\u212a\ufffd', [0xff], [0xe6, 0x95], [0x80], [0xed, 0xa0, 0x80]];

it('captures in bytes what the engine captures in the text', () => {
  const property = fc.property(fc.noBias(fc.noShrink(fc.nat())), (seed) => {
    const random = new SeededRandom(seed);
    let groups = 0;
    const part = (depth: number): string =>
      random.pick([
        () => random.pick(atoms),
        ...(depth === 0
          ? []
          : [
              () => part(depth - 1) + part(depth - 1),
              () => `(?:${part(depth - 1)}|${part(depth - 1)})`,
              () => `(?:${part(depth - 1)})${random.pick(['*', '+', '?', '*?', '+?', '{1,2}'])}`,
              () => `(?P<g${groups++}>${part(depth - 1)})`,
            ]),
      ])();
    const source = `${part(2)}(?P<g${groups++}>${part(3)})${part(1)}`;
    const place = { ...compilationOf(''), position: 0 };
    const [parser, regexp] = [regexpParser(source, place), compileRegexp(source, place)];
    const shown = { ...lineOf('') };
    for (let round = 0; round < 20; round += 1) {
      const line = Buffer.concat(times(random.below(8), () => Buffer.from(random.pick(pieces) as string)));
      parser.read(recordOf(line));
      const found = times(parser.count(), (index) => {
        parser.showValue?.(index, shown);
        expect(shown.bytes.toString('utf8', shown.start, shown.end)).toBe(parser.value(index));
        return parser.value(index);
      });
      expect(found, `${source} in ${line.toString('hex')}`).toEqual(regexp.exec(line.toString())?.slice(1) ?? []);
    }
  });
  fc.assert(property, { numRuns: rounds(300, 3000), seed: testSeed() });
});

it('takes linear time where plain backtracking would not end, and captures in lines of any length', () => {
  for (const length of [5000, 100_000]) {
    expect(labelsOf(run('| regexp `(?P<a>(a+)+)[bc]`', 'a'.repeat(length)))).toEqual({});
    expect(labelsOf(run('| regexp `a*(?P<last>.)`', `${'a'.repeat(length)}z`))).toEqual({ last: 'z' });
  }
});
