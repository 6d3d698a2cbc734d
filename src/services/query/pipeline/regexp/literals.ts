/** The literals that a text must contain for a regular expression to match in it. */
import type { Literal } from '../../common/records.js';
import { ignoresCase, operatorOf, type RegexpNode } from '../../../../lib/parsers/regexp-tree.js';
import { unfoldedLetters } from '../../filter/words.js';

const alternativesMax = 32;
const textsMax = 64;
const classSizeMax = 4;
const groupsMax = 4;
/** This limit prevents a stack overflow. Deeper nodes are assumed to match any text. */
const depthMax = 50;
/** This limit bounds the worst case of a case-insensitive search. */
const wordLengthMax = 256;

interface Word {
  readonly text: string;
  readonly ignoresCase: boolean;
  /**
   * This is false if the word matches more than the expression does: next to `\b`, or where only a part of it ignores
   * case.
   */
  readonly isExact: boolean;
  /** See `Literal`. */
  readonly goesBeyondAscii?: true;
}

interface Facts {
  /** Every match equals one of these words. */
  readonly words?: readonly Word[] | undefined;
  /** Every match contains one word of each group. */
  readonly groups: readonly (readonly Word[])[];
}

export interface RegexpLiterals {
  /** A text with a match contains one literal of each group. The most selective group is first. */
  readonly required: readonly (readonly Literal[])[];
  /** If this list is defined, a text has a match exactly when it contains one of these literals. */
  readonly equivalent: readonly Literal[] | undefined;
}

const emptyWord: Word = { text: '', ignoresCase: false, isExact: true };
const unknown: Facts = { groups: [] };

export function literalsOfRegexp(tree: RegexpNode): RegexpLiterals {
  const { words, groups } = factsOfSequence(withoutOptionalEnds(tree), 0);
  const required = ranked(groups).map((group) => group.map(literalOfWord));
  const isEquivalent = words?.every((word) => word.isExact && searchablePart(word) === word.text);
  return { required, equivalent: isEquivalent ? words?.map(literalOfWord) : undefined };
}

/** Returns a short list that has every text which the expression matches as a whole, or undefined if there is none. */
export function textsOfRegexp(node: RegexpNode, depth = 0): readonly string[] | undefined {
  if (depth > depthMax) return undefined;
  const operator = operatorOf(node);
  if (operator === 'literal')
    return ignoresCase(node) || node.runes.length > wordLengthMax ? undefined : [textOf(Array.from(node.runes))];
  if (operator === 'class') return wordsOfClass(node.runes, textsMax)?.map(({ text }) => text);
  if (operator === 'empty' || operator === 'text-start' || operator === 'text-end') return [''];
  const isChoice = operator === 'alternatives' || operator === 'optional';
  if (!isChoice && operator !== 'sequence' && operator !== 'capture') return undefined;
  let texts = operator === 'alternatives' ? [] : [''];
  for (const sub of node.subs) {
    const own = textsOfRegexp(sub, depth + 1);
    if (own === undefined) return undefined;
    texts = isChoice ? [...texts, ...own] : texts.flatMap((first) => own.map((second) => first + second));
    if (texts.length > textsMax) return undefined;
  }
  return texts;
}

/** A match may begin and end anywhere, so `.*a.*` is found wherever `a` is. */
function withoutOptionalEnds(tree: RegexpNode): readonly RegexpNode[] {
  let node = tree;
  while (operatorOf(node) === 'capture') node = node.subs[0] as RegexpNode;
  const parts = operatorOf(node) === 'sequence' ? node.subs : [node];
  const isNeeded = (part: RegexpNode): boolean => operatorOf(part) !== 'star' && operatorOf(part) !== 'optional';
  return parts.slice(parts.findIndex(isNeeded), parts.findLastIndex(isNeeded) + 1);
}

function factsOf(node: RegexpNode, depth: number): Facts {
  if (depth > depthMax) return unknown;
  const inner = (): Facts => factsOf(node.subs[0] as RegexpNode, depth + 1);
  switch (operatorOf(node)) {
    case 'empty':
      return oneOf([emptyWord]);
    case 'literal': {
      const text = textOf(Array.from(node.runes).slice(0, wordLengthMax));
      const words = [{ text, ignoresCase: ignoresCase(node), isExact: true }];
      return node.runes.length > wordLengthMax ? { groups: [words] } : oneOf(words);
    }
    case 'class':
      return oneOf(wordsOfClass(node.runes, classSizeMax));
    case 'line-start':
    case 'line-end':
    case 'text-start':
    case 'text-end':
    case 'word-boundary':
    case 'no-word-boundary':
      return oneOf([{ ...emptyWord, isExact: false }]);
    case 'capture':
      return inner();
    case 'plus':
      return { groups: inner().groups };
    case 'optional':
      return oneOf(inner().words?.concat(emptyWord));
    case 'sequence':
      return factsOfSequence(node.subs, depth + 1);
    case 'alternatives':
      return factsOfAlternatives(node.subs.map((sub) => factsOf(sub, depth + 1)));
    default:
      return unknown;
  }
}

function oneOf(words: readonly Word[] | undefined): Facts {
  return words === undefined || words.length === 0 || words.length > alternativesMax
    ? unknown
    : { words, groups: [words] };
}

/** Surrogates match no text, and two of them must not be taken for a pair. */
function textOf(runes: readonly number[]): string {
  return String.fromCodePoint(...runes.map((rune) => (rune >= 0xd800 && rune <= 0xdfff ? 0xfffd : rune)));
}

function wordsOfClass(ranges: ArrayLike<number>, sizeMax: number): Word[] | undefined {
  const words: Word[] = [];
  for (let at = 0; at < ranges.length; at += 2) {
    for (let rune = ranges[at] as number; rune <= (ranges[at + 1] as number); rune += 1)
      if (words.push({ ...emptyWord, text: textOf([rune]) }) > sizeMax) return undefined;
  }
  return words;
}

function factsOfSequence(parts: readonly RegexpNode[], depth: number): Facts {
  const groups: (readonly Word[])[] = [];
  // The words that the parts since the last gap match together.
  let run: readonly Word[] = [emptyWord];
  let hasGap = false;
  for (const part of parts) {
    const facts = factsOf(part, depth);
    const joined = facts.words && join(run, facts.words);
    if (joined === undefined) {
      hasGap = true;
      const before = staysBeyondAscii(part) ? run.map((word): Word => ({ ...word, goesBeyondAscii: true })) : run;
      groups.push(before, ...(facts.words === undefined ? ranked(facts.groups) : []));
    }
    run = joined ?? facts.words ?? [emptyWord];
  }
  return hasGap ? { groups: [...groups, run] } : oneOf(run);
}

/** The index folds these letters to `i`, `s` and `k`. */
const foldedToAscii = [0x131, 0x17f, 0x212a];

/** Whether the node is a class whose characters are all beyond ASCII, in the index too. */
function staysBeyondAscii(node: RegexpNode): boolean {
  if (operatorOf(node) === 'capture') return staysBeyondAscii(node.subs[0] as RegexpNode);
  if (operatorOf(node) !== 'class') return false;
  const bounds = Array.from(node.runes);
  const has = (rune: number): boolean =>
    bounds.some((first, at) => at % 2 === 0 && first <= rune && rune <= (bounds[at + 1] as number));
  return bounds.every((rune) => rune >= 0x80) && !foldedToAscii.some(has);
}

function join(firsts: readonly Word[], seconds: readonly Word[]): Word[] | undefined {
  if (firsts.length * seconds.length > alternativesMax) return undefined;
  const keepsMeaning = (word: Word, other: Word): boolean =>
    word.isExact && (word.ignoresCase || !other.ignoresCase || !/[a-z]/i.test(word.text));
  const words = firsts.flatMap((first) =>
    seconds.map((second) => ({
      text: first.text + second.text,
      ignoresCase: first.ignoresCase || second.ignoresCase,
      isExact: keepsMeaning(first, second) && keepsMeaning(second, first),
    })),
  );
  return words.some((word) => word.text.length > wordLengthMax) ? undefined : words;
}

function factsOfAlternatives(branches: readonly Facts[]): Facts {
  if (branches.every(({ words }) => words !== undefined)) return oneOf(branches.flatMap(({ words = [] }) => words));
  const best = branches.flatMap(({ groups }) => ranked(groups)[0] ?? [emptyWord]);
  return { groups: oneOf(best).groups };
}

/**
 * Returns the most selective groups, ranked by the length of their shortest word. Groups that rule nothing out are
 * dropped.
 */
function ranked(groups: Facts['groups']): (readonly Word[])[] {
  return groups
    .map((group) => ({
      group,
      length: Math.min(...group.map((word) => Math.max(...phrasesOf(word).map((phrase) => Buffer.byteLength(phrase))))),
    }))
    .filter(({ length }) => length > 0)
    .sort((a, b) => b.length - a.length || a.group.length - b.group.length)
    .slice(0, groupsMax)
    .map(({ group }) => group);
}

/**
 * Returns the longest part that can be searched for as bytes. U+FFFD also matches invalid UTF-8, and a `Literal` folds
 * ASCII only. A code point that this runtime does not know may have a case in re2js.
 */
function searchablePart(word: Word): string {
  const gaps = word.ignoresCase ? /(?![a-zA-Z])[\p{Cased}\p{Cn}\ufffd]/u : /\ufffd/;
  return word.text.split(gaps).reduce((best, part) => (part.length > best.length ? part : best));
}

/** Returns the parts that the index can look up, which folds the case of more letters than a `Literal` does. */
const phrasesOf = (word: Word): string[] => word.text.split(word.ignoresCase ? unfoldedLetters : '\ufffd');

function literalOfWord(word: Word): Literal {
  const text = searchablePart(word);
  const hasCase = word.ignoresCase && /[a-z]/i.test(text);
  const literal = { bytes: Buffer.from(hasCase ? text.toLowerCase() : text), ignoresCase: hasCase };
  if (text !== word.text) return { ...literal, phrases: phrasesOf(word) };
  return word.goesBeyondAscii ? { ...literal, goesBeyondAscii: true } : literal;
}
