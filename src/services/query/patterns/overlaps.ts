/** `<_>` stands for any text, so `job <_>` also finds the lines of `job <_> failed`. A filter has to rule such patterns out. */
import { inLokiMode } from '../common/modes.js';
import { lineOf, type LineBytes } from '../pipeline/needle.js';
import { compilePatternFilter } from '../pipeline/pattern.js';
import { compilationOf } from '../pipeline/stage.js';
import type { PatternRow } from './rows.js';

/** The limits on the patterns that one filter excludes: their number and their total length. */
const excludedMax = { patterns: 32, characters: 8192 };
/**
 * The limit on line tests for one response. Random text has thousands of patterns, so the frequent ones are tested
 * first.
 */
const testsMax = 1_000_000;

interface Known {
  readonly pattern: string;
  lines: number;
  /** For each shape, the two texts that represent its lines: the shape itself and an example. */
  readonly texts: Map<string, readonly LineBytes[]>;
}

const wordsOf = (text: string): string[] => text.match(/[a-zA-Z]{2,}/g) ?? [];

/**
 * Returns, for each pattern, the other patterns whose lines match it. Another pattern that also matches the first one's
 * lines is omitted, because excluding it would lose those lines.
 */
export function overlapsOf(rows: readonly PatternRow[], needsByte: boolean): Map<string, string[]> {
  const all = knownOf(rows);
  const byWord = byWordOf(all);
  const place = { ...compilationOf(needsByte ? inLokiMode('') : ''), position: 0 };
  let tests = 0;
  const fitting = ({ pattern }: Known): ((other: Known) => boolean) => {
    const filter = compilePatternFilter(pattern, place);
    return ({ texts }) => {
      tests += texts.size;
      for (const lines of texts.values()) if (lines.some((line) => filter.testLine(line))) return true;
      return false;
    };
  };
  const overlaps = new Map<string, string[]>();
  for (const own of all) {
    if (tests > testsMax) break;
    if (!own.pattern.includes('<_>')) continue;
    const lists = wordsOf(own.pattern).map((word) => byWord.get(word) ?? all);
    const candidates = lists.reduce((shortest, list) => (list.length < shortest.length ? list : shortest), all);
    const fitsOwn = fitting(own);
    const excluded: string[] = [];
    let characters = 0;
    for (const other of candidates) {
      if (other === own || !fitsOwn(other) || fitting(other)(own)) continue;
      characters += other.pattern.length;
      if (characters > excludedMax.characters || excluded.push(other.pattern) === excludedMax.patterns) break;
    }
    overlaps.set(own.pattern, excluded);
  }
  return overlaps;
}

/** Returns the distinct patterns, most frequent first. */
function knownOf(rows: readonly PatternRow[]): Known[] {
  const byPattern = new Map<string, Known>();
  for (const { pattern, lines, linesBefore, kinds } of rows) {
    const known: Known = byPattern.get(pattern) ?? { pattern, lines: 0, texts: new Map() };
    byPattern.set(pattern, known);
    known.lines += lines.length + linesBefore.length;
    for (const { shape, example } of kinds)
      if (!known.texts.has(shape)) known.texts.set(shape, [lineOf(shape), lineOf(example)]);
  }
  return [...byPattern.values()].sort((a, b) => b.lines - a.lines || (a.pattern < b.pattern ? -1 : 1));
}

function byWordOf(all: readonly Known[]): Map<string, Known[]> {
  const byWord = new Map<string, Known[]>();
  for (const known of all) {
    for (const word of new Set([...known.texts.keys()].flatMap(wordsOf))) {
      const list = byWord.get(word);
      if (list === undefined) byWord.set(word, [known]);
      else list.push(known);
    }
  }
  return byWord;
}
