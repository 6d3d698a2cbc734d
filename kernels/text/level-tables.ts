/** The words and keys of levels. src/lib/parsers/level.ts defines them, and TypeScript hands them over once. */
import { byteAt, isAlphanumeric, isLetter } from '../base/bytes';

/** Levels count from 1. */
export const noLevel = 0;

/** level.ts explains where a spelling of each usage counts. */
export const enum Usage {
  Word,
  Capitals,
  Apart,
  Value,
}

export const enum KeyRole {
  None,
  /** A level's name in this field decides at once. */
  First,
  /** A level's name in this field decides unless a `First` has one. */
  Second,
  /** TypeScript weighs this field if none of the former has a name. */
  Lesser,
  /** TypeScript weighs this field in any case. */
  Conditional,
  Message,
}

/** A state of the trie of all words and keys. It is followed by the next state for each letter. */
@unmanaged
export class Term {
  level: u8;
  usage: u8;
  role: u8;
  /** A longer key that ends in this word, such as `app_level`, gives a hint. */
  givesHint: boolean;
  /** A key without a role may still show how to read another. */
  isKey: boolean;
}

const termBytes = 64;
const termsMax = 1024;
const terms = i32(memory.data(termBytes * termsMax));
export const deadEnd = 0;
export const trieRoot = 1;
let termCount = 2;

/**
 * For each of a word's first three bytes, a table maps its low four bits to eight buckets of spellings. A word can only
 * be a level if one bucket has all three.
 */
export const prefixBuckets = i32(memory.data(3 * 16, 16));
const levelsOfLetters = i32(memory.data(256));
/** Each name has 16 bytes, of which the last is its length. */
const levelNames = i32(memory.data(16 * 8));

/** @inline */
export function termOf(state: i32): Term {
  return changetype<Term>(terms + termBytes * state);
}

/** @inline */
function linkOf(state: i32, letter: i32): i32 {
  return terms + termBytes * state + i32(offsetof<Term>()) + 2 * (letter & 31);
}

/** Punctuation is skipped. No term has a digit. */
export function follow(state: i32, at: i32, end: i32): i32 {
  for (; at < end && state !== deadEnd; at++) {
    const byte = byteAt(at);
    if (isLetter(byte)) state = load<u16>(linkOf(state, byte));
    else if (isAlphanumeric(byte)) return deadEnd;
  }
  return state;
}

/** @inline */
export function termAt(start: i32, end: i32): Term {
  return termOf(follow(trieRoot, start, end));
}

/** Reads a name or a capital letter, also with a step after it, as in `ERROR2`. */
export function levelOfName(start: i32, end: i32): i32 {
  let to = start;
  while (to < end && isLetter(byteAt(to))) to++;
  if (to - start === 1) return end - to > 1 ? noLevel : byteAt(levelsOfLetters + byteAt(start));
  return termAt(start, to).level;
}

/** @inline */
export function startOfLevelName(level: i32): i32 {
  return levelNames + 16 * level;
}

/** @inline */
export function endOfLevelName(level: i32): i32 {
  return startOfLevelName(level) + byteAt(startOfLevelName(level) + 15);
}

function addTerm(at: i32, end: i32): Term {
  let state = trieRoot;
  for (; at < end; at++) {
    if (!isLetter(byteAt(at)) || termCount === termsMax) unreachable();
    const link = linkOf(state, byteAt(at));
    if (load<u16>(link) === 0) store<u16>(link, termCount++);
    state = load<u16>(link);
  }
  return termOf(state);
}

export function defineLevelName(start: i32, end: i32, level: i32): void {
  memory.copy(startOfLevelName(level), start, end - start);
  store<u8>(startOfLevelName(level) + 15, end - start);
}

export function defineLevelLetter(letter: i32, level: i32): void {
  store<u8>(levelsOfLetters + letter, level);
}

export function defineLevelWord(start: i32, end: i32, level: u8, usage: u8): void {
  const term = addTerm(start, end);
  term.level = level;
  term.usage = usage;
  const bucket = 1 << ((byteAt(start) % 13) & 7);
  for (let place = 0; place < 3; place++) {
    const at = prefixBuckets + 16 * place + (byteAt(start + place) & 15);
    store<u8>(at, byteAt(at) | bucket);
  }
}

export function defineLevelKey(start: i32, end: i32, role: u8, givesHint: boolean): void {
  const term = addTerm(start, end);
  term.role = role;
  term.givesHint = givesHint;
  term.isKey = true;
}
