/** The checks of the index notice a bug in each of its parts. */
import { expect, it } from 'vitest';
import { applyPatches } from '../../../../cluster-sim/cli/bundle.js';
import { remove, replace, type Patch } from '../../../../cluster-sim/mutants/patches.js';
import { compile, compiledFiles } from '../../../../scripts/generate-wasm.js';
import { importPatched } from '../../../support/mutated.js';
import { isSoak } from '../../../support/rounds.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import type * as checks from './index-checks.js';

const file = (name: string): string => `src/services/query/${name}.ts`;
const kernel = (name: string): string => `kernels/${name}.ts`;

/** CI runs the first mutants of each check, one for each part of the index. */
const mutants: Record<keyof typeof checks, Record<string, Patch>> = {
  checkWords: {
    'the list forgets a block of a known word': replace(
      kernel('index/word-list'),
      'last.to = block + 1;',
      'last.to = block + 1; else if (block > 0) return;',
    ),
    'the filter of letters lacks the first three of a word': replace(
      kernel('index/letters'),
      'letters === 3 ||',
      'end === at + 1 || letters > 3 &&',
    ),
    'the text keeps its case beyond ASCII': replace(
      file('segment/write/kernels'),
      'foldBeyondAscii(this.heap, start, end)',
      'end',
    ),
    'unlisted words have no alphabet': replace(
      file('segment/write/group-writer'),
      'alphabets.all : alphabet',
      'alphabets.all : 0',
    ),
    'a dot at the edge of a needle ends a word': remove(file('filter/words'), String.raw`.replaceAll(/^\.|\.$/g, '')`),
    'the sketch lacks the first letter of each word': replace(
      kernel('index/word-list'),
      'addLetters(listed.start(word),',
      'addLetters(listed.start(word) + 1,',
    ),
    'the words before a flood are lost': replace(
      kernel('index/word-list'),
      'if (this.isFlooded) for',
      'if (false) for',
    ),
  },
  checkIds: {
    'the ids at the end of a step have no keys': replace(
      kernel('index/ids'),
      'starts & stepBits;',
      'starts & (stepBits >> 1);',
    ),
    'a needle asks for the 8-grams within ids': remove(file('filter/id-keys'), 'containsId[at] === 0 &&'),
    'an id at the end of a line lacks its last key': replace(kernel('index/ids'), 'at + 64 - end', 'at + 65 - end'),
    'capital letters are in no id': replace(kernel('index/ids'), 'Ascii.LowerA, 26, 0x20', 'Ascii.LowerA, 26, 0'),
    'attributes have no ids': replace(
      kernel('index/block-index'),
      'indexGrams(gramsStart, gramsEnd, isOfLine);',
      'addGrams(grams, gramsStart, gramsEnd); addOperatorKeys(grams, gramsStart, gramsEnd, isOfLine);',
    ),
    'a needle takes a fraction for an address': remove(file('filter/id-keys'), String.raw`.*:\d\d\.|`),
    'a hash is looked up among the values': replace(file('segment/block-filters'), 'asksForHash(condition)', 'false'),
    'an id is not cut at a folding letter': replace(file('filter/needles'), 'parts.length === 1', 'true'),
  },
  checkValues: {
    'a line that is cut off has no keys': replace(kernel('rows/group'), 'jsonColumns.indexParsed();', 'return;'),
    'a number skips the values that are none': replace(
      file('filter/needles'),
      '[...keys, ...seeds.map(keyOfOtherValues)]',
      'keys',
    ),
    'values are keyed by the raw key': replace(
      file('segment/write/field-columns'),
      'return seedOf(name);',
      'return seedOf(text);',
    ),
    'rows are narrowed whose attribute has the value': replace(
      file('columns/column-pipeline'),
      'group.mayHaveAttribute(name)',
      'false',
    ),
    'a rename is not followed': remove(file('pipeline/origins'), 'names.add(assignment.from);'),
    'the suffix of a parser is not removed': replace(
      file('pipeline/origins'),
      'name.endsWith(extractedSuffix) ?',
      'false ?',
    ),
    'colours are overlooked': replace(file('segment/write/group-writer'), 'text.includes(0x1b)', 'false'),
    'lines with long keys count as keyed': remove(kernel('rows/group'), 'else addTrait(Trait.UnkeyedValues);'),
    'decoded forms have no words': replace(
      kernel('index/block-index'),
      'addUnscannedWords(start, end);',
      'if (start === fieldText.start + 16) addUnscannedWords(start, end);',
    ),
  },
};

const cases = Object.entries(mutants).flatMap(([check, patches]) =>
  Object.entries(patches)
    .slice(0, isSoak ? undefined : 2)
    .map(([name, patch]) => [name, check as keyof typeof checks, patch] as const),
);

/** Turns the patch of a kernel into one of the compiled module. */
async function ofTypeScript(patch: Patch): Promise<Patch> {
  if (!patch.file.startsWith('kernels/')) return patch;
  const { base64 } = await compile('builder', ['--enable', 'simd'], applyPatches('of a kernel', [patch]));
  return replace(compiledFiles.builder, 'withSimd:', `withSimd: '${base64}', unpatched:`);
}

it.each(cases)('a mutant is caught: %s', async (_, check, patch) => {
  const mutated = await importPatched<typeof checks>(
    'test/services/query/filter/index-checks.ts',
    await ofTypeScript(patch),
  );
  const folder = await temporaryDirectory();
  expect(() => {
    for (let seed = 1; seed <= 30; seed += 1) mutated[check](folder, seed);
  }).toThrow(/loses/);
});
