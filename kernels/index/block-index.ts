/** Gathers the keys of a block's filters, and its words, from its lines, labels and attributes. */
import { Ascii, byteAt, Bytes, copy, findByte, isAscii } from '../base/bytes';
import { unset } from '../base/memory';
import { derivedVersion } from '../base/version';
import { removeColors } from '../text/colors';
import { changedEnd, changedStart, decodeEscapes, isFinal } from '../text/escapes';
import { toFolded, wordGaps } from '../text/scan';
import { addFieldKeys, addGrams, windowReachBytes } from './grams';
import { addIdsAndGrams } from './ids';
import { KeySet } from './key-set';
import { addOperatorKeys } from './operators';
import { addKeyOfOddName, addKeyOfOtherValues, addValueKeys, seedOf } from './value-keys';
import { beginWordList, clearBlockWords } from './word-list';
import { addUnscannedWords, addWords, beginWords, forgetWords } from './words';

/** src/services/query/filter/traits.ts explains these bits. */
export const enum Trait {
  FoldingLetters = 1,
  UnkeyedValues = 2,
  OddEscapes = 4,
  InvalidJson = 8,
  BeyondAscii = 16,
  AmbiguousJson = 32,
  EmptyJsonString = 64,
  OddNames = 128,
}

/** Blocks count from 1. What is stamped with this number has been indexed in the current one. */
export let blockNumber = 0;
/** Derived version 1 and a block that looks random have neither words nor a filter of values. */
export let hasWordsAndValues = false;
export let values = unset<KeySet>();
let grams = unset<KeySet>();
let ids = unset<KeySet>();
let traits = 0;
let textEnd = 0;
let nextBackslash = 0;
let nextEscape = 0;
let fieldText = unset<Bytes>();
let decodedOnce = unset<Bytes>();
let decodedTwice = unset<Bytes>();
let plainText = unset<Bytes>();

export function beginIndex(): void {
  beginWordList();
  beginWords();
  grams = KeySet.create();
  ids = KeySet.create();
  values = KeySet.create();
  fieldText = Bytes.create();
  decodedOnce = Bytes.create();
  decodedTwice = Bytes.create();
  plainText = Bytes.create();
  blockNumber = 0;
}

export function beginBlockIndex(start: i32, end: i32, withWordsAndValues: boolean): void {
  blockNumber++;
  hasWordsAndValues = withWordsAndValues;
  traits = nextBackslash = 0;
  if (!isAscii(start, end)) addTrait(Trait.BeyondAscii);
  // Nothing looks for arrays in a block without a filter of values.
  if (!withWordsAndValues) addTrait(Trait.OddNames);
  textEnd = end;
  grams.clear(min((end - start) >> 2, 1 << 16));
  ids.clear(min((end - start) >> 1, 1 << 18));
  values.clear(min((end - start) >> 4, 1 << 15));
  nextEscape = derivedVersion >= 3 ? findByte(Ascii.Escape, start, end) : end;
  clearBlockWords();
  forgetWords();
}

export function addTrait(trait: Trait): void {
  traits |= trait;
}

export function traitsOfBlock(): i32 {
  return derivedVersion >= 3 ? traits : traits & (Trait.BeyondAscii - 1);
}

export function gramKeys(): Bytes | null {
  return grams.finish();
}

export function idKeys(): Bytes | null {
  return derivedVersion >= 3 ? ids.finish() : null;
}

export function valueKeys(): Bytes | null {
  return hasWordsAndValues ? values.finish() : null;
}

/** Notes that the field with this seed is an array or an object. */
export function indexCompound(seed: u32): void {
  addKeyOfOtherValues(values, seed);
}

/** Notes that a record has an array, or more than one field, under the name with this seed. */
export function indexOddName(seed: u32): void {
  if (derivedVersion < 3) return;
  addTrait(Trait.OddNames);
  addKeyOfOddName(values, seed);
}

/** Gives the filter of values a field under another name than that of its column. */
export function indexValueUnder(seed: u32, start: i32, end: i32): void {
  if (hasWordsAndValues) addValueKeys(values, seed, start, end);
}

/** Lines must be scanned, and come in their order. */
export function indexLine(start: i32, end: i32): void {
  indexGrams(start, end, true);
  if (hasWordsAndValues) addWords(start, end, toFolded, wordGaps);
  if (nextBackslash < start) nextBackslash = findByte(Ascii.Backslash, start, textEnd);
  if (nextBackslash < end) indexDecoded(start, end, decodedOnce, true);
  if (nextEscape < start) nextEscape = findByte(Ascii.Escape, start, textEnd);
  if (nextEscape < end) indexPlain(start, end, true);
}

/** Indexes a label or an attribute, also as the text `name=value`. */
export function indexField(nameStart: i32, nameEnd: i32, valueStart: i32, valueEnd: i32): void {
  const start = roomAfterZero(fieldText, nameEnd - nameStart + 1 + valueEnd - valueStart);
  const equals = copy(start, nameStart, nameEnd);
  const end = copy(equals + 1, valueStart, valueEnd);
  store<u8>(equals, Ascii.Equals);
  addFieldKeys(grams, start, equals, end);
  indexText(start, end, start, end, false);
  if (hasWordsAndValues) addValueKeys(values, seedOf(nameStart, nameEnd), valueStart, valueEnd);
  if (derivedVersion >= 3 && findByte(Ascii.Escape, equals, end) < end) indexPlain(start, end, false);
  if (findByte(Ascii.Backslash, valueStart, valueEnd) === valueEnd) return;
  indexDecoded(start, end, decodedOnce, false);
  // `line_format` can hand a field to a parser.
  if (hasPair(Ascii.Backslash, Ascii.LowerX, start, end)) addTrait(Trait.OddEscapes);
}

/** A line of JSON is often a string in another, so it is decoded twice. */
function indexDecoded(sourceStart: i32, sourceEnd: i32, buffer: Bytes, isOfLine: boolean): void {
  const start = roomAfterZero(buffer, sourceEnd - sourceStart);
  const end = decodeEscapes(sourceStart, sourceEnd, start);
  if (end - start === sourceEnd - sourceStart) return;
  // Only windows that touch a change have new grams.
  indexText(start, end, max(start, changedStart - windowReachBytes), min(end, changedEnd + windowReachBytes), isOfLine);
  if (derivedVersion >= 3 && findByte(Ascii.Escape, start, end) < end) indexPlain(start, end, isOfLine);
  if (!isFinal && buffer === decodedOnce) indexDecoded(start, end, decodedTwice, isOfLine);
}

/** Indexes the text as a terminal shows it. */
function indexPlain(sourceStart: i32, sourceEnd: i32, isOfLine: boolean): void {
  const start = roomAfterZero(plainText, sourceEnd - sourceStart);
  const end = removeColors(sourceStart, sourceEnd, start);
  indexText(start, end, start, end, isOfLine);
}

function indexText(start: i32, end: i32, gramsStart: i32, gramsEnd: i32, isOfLine: boolean): void {
  store<u8>(end, 0);
  indexGrams(gramsStart, gramsEnd, isOfLine);
  if (hasWordsAndValues) addUnscannedWords(start, end);
  if (isAscii(gramsStart, gramsEnd)) return;
  // These are the last two bytes of U+212A and of U+017F.
  if (hasPair(0x84, 0xaa, gramsStart, gramsEnd) || hasPair(0xc5, 0xbf, gramsStart, gramsEnd))
    addTrait(Trait.FoldingLetters);
}

function indexGrams(start: i32, end: i32, isOfLine: boolean): void {
  if (derivedVersion >= 3) addIdsAndGrams(ids, grams, start, end);
  else addGrams(grams, start, end);
  if (derivedVersion >= 3) addOperatorKeys(grams, start, end, isOfLine);
}

function hasPair(first: i32, second: i32, at: i32, end: i32): boolean {
  while ((at = findByte(first, at, end) + 1) < end) if (byteAt(at) === second) return true;
  return false;
}

/** Returns an address that is a multiple of 16, as a scan needs. */
export function roomAfterZero(buffer: Bytes, bytes: i32): i32 {
  const start = buffer.reserve(16 + bytes) + 16;
  store<u8>(start - 1, 0);
  return start;
}
