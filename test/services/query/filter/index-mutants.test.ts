/** The checks of the index notice a bug in each of its parts. */
import { expect, it } from 'vitest';
import { remove, replace, type Patch } from '../../../../cluster-sim/mutants/patches.js';
import { importPatched } from '../../../support/mutated.js';
import { isSoak } from '../../../support/rounds.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import type * as checks from './index-checks.js';

const file = (name: string): string => `src/services/query/${name}.ts`;

/** CI runs the first mutants of each check, one for each part of the index. */
const mutants: Record<keyof typeof checks, Record<string, Patch>> = {
  checkWords: {
    'the list forgets a block of a known word': remove(
      file('segment/write/word-list-writer'),
      'else borders.push(block, block + 1);',
    ),
    'the filter of letters lacks the first three of a word': replace(
      file('filter/words'),
      'letters === 3 || this.#add(gram)',
      'letters > 3 && this.#add(gram) || end === at + 1',
    ),
    'a dot at the edge of a needle ends a word': remove(file('filter/words'), String.raw`.replaceAll(/^\.|\.$/g, '')`),
    'the text keeps its case beyond ASCII': remove(
      file('segment/write/word-list-writer'),
      'end = foldBeyondAscii(bytes, start, end);',
    ),
    'the sketch lacks the first letter of each word': replace(
      file('segment/write/word-list-writer'),
      'letters.addWord(bytes, words.start(word),',
      'letters.addWord(bytes, words.start(word) + 1,',
    ),
    'the words before a flood are lost': remove(
      file('segment/write/word-list-writer'),
      'for (let word = 0; word < words.size; word += 1) this.#leaveOutEntry(words, word);',
    ),
  },
  checkValues: {
    'a line that is cut off has no keys': replace(
      file('segment/write/field-columns'),
      'this.#json.addKeys(json, keys.values)',
      'void 0',
    ),
    'a number skips the values that are none': replace(
      file('filter/needles'),
      '[...keys, ...seeds.map(keyOfOtherValues)]',
      'keys',
    ),
    'rows are narrowed whose attribute has the value': replace(
      file('columns/value-test'),
      'group.mayHaveAttribute(name)',
      'false',
    ),
    'a rename is not followed': remove(file('pipeline/origins'), 'names.add(assignment.from);'),
    'the suffix of a parser is not removed': replace(
      file('pipeline/origins'),
      'name.endsWith(extractedSuffix) ?',
      'false ?',
    ),
    'colours are overlooked': replace(file('filter/block-keys'), 'text.includes(0x1b)', 'false'),
    'lines with long keys count as keyed': replace(
      file('segment/write/field-columns'),
      'failure !== invalidJson',
      'false',
    ),
    'decoded forms have no words': remove(
      file('filter/block-keys'),
      'this.#words?.add(form.bytes, form.start, form.end);',
    ),
  },
};

const cases = Object.entries(mutants).flatMap(([check, patches]) =>
  Object.entries(patches)
    .slice(0, isSoak ? undefined : 2)
    .map(([name, patch]) => [name, check as keyof typeof checks, patch] as const),
);

it.each(cases)('a mutant is caught: %s', async (_, check, patch) => {
  const mutated = await importPatched<typeof checks>('test/services/query/filter/index-checks.ts', patch);
  const folder = await temporaryDirectory();
  expect(() => {
    for (let seed = 1; seed <= 30; seed += 1) mutated[check](folder, seed);
  }).toThrow(/loses/);
});
