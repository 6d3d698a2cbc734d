import fc from 'fast-check';
import { RE2JS } from 're2js';
import { expect, it } from 'vitest';
import { Dfa } from '../../../../src/lib/parsers/regexp-dfa.js';
import { compileRegexp } from '../../../../src/services/query/pipeline/regexp/regexp.js';
import { compilationOf } from '../../../../src/services/query/pipeline/stage.js';
import { SeededRandom, testSeed } from '../../../integration/support/random.js';
import { rounds } from '../../../support/rounds.js';
import { times } from '../naive/random-records.js';
import { recordOf } from './records.js';

const atoms = String.raw`a b k ab é . (?s:.) \d \w \S [^a] \n (?i:k) \b \B ^ $ (?m:^) (?m:$) (?:) [^\s\S]`.split(' ');
const characters = [...'aaabbbkK1_ \n\0é\u212a'];

it('decides every ASCII text as re2js does, and no other text wrongly', () => {
  const property = fc.property(fc.noBias(fc.noShrink(fc.nat())), (seed) => {
    const random = new SeededRandom(seed);
    const part = (depth: number): string =>
      depth === 0
        ? random.pick(atoms)
        : random.pick([
            () => part(depth - 1),
            () => part(depth - 1) + part(depth - 1),
            () => `(${part(depth - 1)}|${part(depth - 1)})`,
            () => `(?:${part(depth - 1)})${random.pick(['*', '+', '?', '*?', '{1,2}'])}`,
          ])();
    const [source, isWhole, statesMax] = [part(3), random.below(2) === 0, random.pick([6, 1024])];
    const { program } = compileRegexp(source, { ...compilationOf(''), position: 0 }, isWhole ? 'whole' : 'part');
    const dfa = new Dfa(program, isWhole, statesMax);
    const reference = RE2JS.compile(source, isWhole ? RE2JS.DOTALL : 0);
    for (const text of times(20, () => times(random.below(6), () => random.pick(characters)).join(''))) {
      const expected = isWhole ? reference.testExact(text) : reference.test(text);
      const allowed = statesMax === 6 || /[é\u212a]/.test(text) ? [expected, undefined] : [expected];
      for (const verdict of [dfa.testLine(recordOf(text)), dfa.test(text)])
        expect(allowed, `${source} in ${JSON.stringify(text)}`).toContain(verdict);
    }
  });
  fc.assert(property, { numRuns: rounds(400, 4000), seed: testSeed() });
});

it('leaves an expression with too many states to re2js', () => {
  const random = new SeededRandom(testSeed());
  const regexp = compileRegexp('a[ab]{14}$', { ...compilationOf(''), position: 0 });
  for (const text of times(20, () => times(500, () => random.pick(['a', 'b'])).join('')))
    expect(regexp.testLine(recordOf(text))).toBe(text.at(-15) === 'a');
});
