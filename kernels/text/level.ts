/**
 * Finds the level of a scanned line. The twin, src/lib/parsers/level-of-line.ts, explains the rules in functions of the
 * same names, and decides the lines that need numbers, wrapped messages or rare layouts.
 */
import { Ascii, byteAt, endOfDigits, findByte, isAlphanumeric, isDigit, startsWith } from '../base/bytes';
import * as host from '../base/host';
import { deadEnd, follow, KeyRole, levelOfName, noLevel, termAt, termOf, trieRoot, Usage } from './level-tables';
import { isMark, levelStops, next, separators, stringStops, wordStops } from './scan';
import { endsLevelKey, startOfLastWord, type StatedLevel, undecided } from './stated-level';

const textBytesMax = 4096;
const jsonBytesMax = 256 * 1024;
const pathsMax = 6;
const paths = i32(memory.data(4 * pathsMax));
const ofJson = changetype<StatedLevel>(memory.data(offsetof<StatedLevel>()));
const ofText = changetype<StatedLevel>(memory.data(offsetof<StatedLevel>()));

export function levelOfLine(start: i32, end: i32, hint: i32): i32 {
  const first = byteAt(start);
  let level = noLevel;
  if (first === Ascii.OpenBrace) level = levelOfJson(start, end);
  else if (first === Ascii.Less && isDigit(byteAt(start + 1))) level = undecided;
  if (level === noLevel) level = levelOfText(start, min(end, start + textBytesMax), end, hint);
  return level === undecided ? host.levelOfLine(start, end, hint) : level;
}

function levelOfJson(start: i32, lineEnd: i32): i32 {
  const end = min(lineEnd, start + jsonBytesMax);
  let depth = 0;
  let path = trieRoot;
  let message = 0;
  ofJson.level = noLevel;
  for (let at = start; at < end;) {
    const byte = byteAt(at++);
    if (byte !== Ascii.Quote) {
      if (byte === Ascii.OpenBrace || byte === Ascii.OpenBracket) {
        if (++depth < pathsMax) store<i32>(paths + 4 * depth, path);
        path = deadEnd;
      } else if (byte === Ascii.CloseBrace || byte === Ascii.CloseBracket) {
        if (--depth === 0) break;
        path = deadEnd;
      }
      continue;
    }
    const from = at;
    const to = endOfString(from, end);
    at = skipSpace(to + 1, end);
    if (at >= end || byteAt(at) !== Ascii.Colon) continue;
    path = depth < pathsMax ? follow(load<i32>(paths + 4 * depth), from, to) : deadEnd;
    const role = i32(termOf(path).role);
    at = skipSpace(at + 1, end);
    if (role === KeyRole.None) continue;
    const value = byteAt(at) === Ascii.Quote ? at + 1 : at;
    if (role === KeyRole.Message) message = value > at ? value : message;
    else if (ofJson.add(role, value, endOfValue(value, end))) break;
  }
  if (ofJson.level !== noLevel || message === 0) return ofJson.level;
  const isWrapped = isKlog(message, end) || byteAt(message) === Ascii.OpenBrace || startsWith(start, end, '{"log":"');
  return isWrapped ? undecided : noLevel;
}

function levelOfText(start: i32, end: i32, lineEnd: i32, hint: i32): i32 {
  let firstWord = noLevel;
  let isHeader = byteAt(start) !== Ascii.OpenBrace;
  let mayHaveJson = isHeader;
  let isQuoted = false;
  let words = 0;
  ofText.level = noLevel;
  for (let at = start; at < end;) {
    const first = byteAt(at);
    if (!isAlphanumeric(first)) {
      if (!isMark(first)) {
        // Only the first two words of a header are counted, so later ones matter only as levels or keys.
        at = isHeader && words < 2 ? next(wordStops, at, end) : endOfDullWords(at, end);
        continue;
      }
      if (first === Ascii.Quote) isQuoted = !isQuoted;
      else if (first === Ascii.Equals) isHeader = false;
      else if (first === Ascii.Backslash && !isAlphanumeric(byteAt(at + 1))) at++;
      else if (first === Ascii.Escape) at = max(at, endOfControlSequence(at, end) - 1);
      else if (first === Ascii.Question) {
        const queryEnd = host.endOfQuery(start, at + 1, end);
        if (isHeader) isHeader = findByte(Ascii.Equals, at, queryEnd) === queryEnd;
        at = queryEnd - 1;
      } else if (first === Ascii.OpenBrace && mayHaveJson && isHeader && !isQuoted) {
        mayHaveJson = false;
        const stated = levelOfJson(at, lineEnd);
        if (stated !== noLevel) return stated;
        isHeader = byteAt(at + 1) !== Ascii.Quote;
      }
      at++;
      continue;
    }
    const from = at;
    at = next(separators, at, end);
    if (first <= Ascii.Nine) continue;

    const value = at < end ? startOfValue(at, end) : 0;
    if (value !== 0) {
      if (!isQuoted && (words === 0 || byteAt(value) > Ascii.Nine)) {
        const role = i32(termAt(startOfKey(start, from), at).role);
        if (role !== KeyRole.None && ofText.add(role, value, endOfValue(value, end))) break;
      }
      if (hint === noLevel && endsLevelKey(from, at)) hint = termAt(value, endOfValue(value, end)).level;
      continue;
    }
    const mayBeLetter = isHeader && first < Ascii.LowerA && (at - from === 1 || byteAt(from + 1) <= Ascii.Nine);
    if (mayBeLetter && isLevelLetter(start, from, at, end, words)) {
      const stated = levelOfName(from, from + 1);
      if (stated !== noLevel) return stated;
    }
    const word = termAt(from, at);
    const level = i32(word.level);
    if (level !== noLevel && standsAlone(from, at, start, lineEnd)) {
      const usage = i32(word.usage);
      const isInCapitals = byteAt(at - 1) < Ascii.LowerA;
      const counts = usage === Usage.Word || (usage === Usage.Capitals && isInCapitals);
      if (isHeader && counts && isInCapitals) return level;
      if (isHeader && usage === Usage.Value && isInCapitals && words < 2 && byteAt(at) === Ascii.Space)
        return undecided;
      const mayBeStated =
        isHeader && !isQuoted && (usage !== Usage.Value || (isInCapitals && byteAt(at) === Ascii.Colon));
      const followsTime = counts && words === 0 && first >= Ascii.LowerA && from > start + 8;
      if (mayBeStated && (followsTime || isSetApart(start, from, at, end, words === 0 || isInCapitals))) {
        // The word may be the name of a logger or a thread, with the level after it.
        if (!counts || (byteAt(at) === Ascii.Space && byteAt(at + 1) === Ascii.Minus)) return undecided;
        if (isSetApart(start, from, at, end, isInCapitals)) return level;
        hint = level;
        isHeader = false;
      }
      if (counts && firstWord === noLevel) firstWord = level;
    }
    if (isHeader && at - from > 3) words++;
  }
  return ofText.level !== noLevel ? ofText.level : hint !== noLevel ? hint : firstWord;
}

/** Returns the start of the next word that may be a level or precedes a mark, or else the next mark. @inline */
function endOfDullWords(at: i32, end: i32): i32 {
  const stop = next(levelStops, at, end);
  return stop === end ? end : startOfLastWord(at, stop);
}

function isNumber(start: i32, end: i32): boolean {
  return start < end && endOfDigits(start, end) === end;
}

function isKlog(from: i32, end: i32): boolean {
  if (from + 8 >= end || byteAt(from + 5) !== Ascii.Space || byteAt(from + 8) !== Ascii.Colon) return false;
  return isNumber(from + 1, from + 5) && !startsWith(from + 1, end, '0000');
}

function isLevelLetter(start: i32, from: i32, to: i32, end: i32, words: i32): boolean {
  if (to - from === 5 || to - from === 9) return isKlog(to - 5, end) && isNumber(from + 1, to);
  if (to - from !== 1 || words > 0 || to + 2 >= end) return false;
  const before = from > start ? byteAt(from - 1) : Ascii.Space;
  const after = byteAt(to);
  if (before === Ascii.OpenBracket)
    return after === Ascii.CloseBracket || (after === Ascii.Space && isNumber(to + 1, to + 3));
  if (before !== Ascii.Space) return false;
  if (after !== Ascii.Space)
    return after === Ascii.Exclamation || (after === Ascii.Slash && isAlphanumeric(byteAt(to + 2)));
  let thread = from - 1;
  while (thread > start && byteAt(thread - 1) !== Ascii.Space) thread--;
  return thread > start && byteAt(start + 2) === Ascii.Minus && isNumber(thread, from - 1);
}

function isSetApart(start: i32, from: i32, to: i32, end: i32, mayLead: boolean): boolean {
  let following = endOfControlSequence(to, end);
  if (following < end && byteAt(following) === Ascii.Colon) return mayLead;
  while (following < end && byteAt(following) === Ascii.Space) following++;
  let last = from - 1;
  while (last >= start && byteAt(last) === Ascii.Space) last--;
  const after = following < end ? byteAt(following) : 0;
  const before = last < start ? after : byteAt(last);
  if (after === Ascii.CloseBracket)
    return before === Ascii.OpenBracket || (before === Ascii.Colon && last === from - 1);
  return after === Ascii.Greater
    ? before === Ascii.Less
    : (after === Ascii.Tab || after === Ascii.Bar) && before === after;
}

function standsAlone(from: i32, to: i32, start: i32, end: i32): boolean {
  const before = from > start ? byteAt(from - 1) : 0;
  const after = to < end ? byteAt(to) : 0;
  if (before === Ascii.Underscore || after === Ascii.Underscore) return false;
  if (byteAt(to - 1) < Ascii.LowerA) return before !== Ascii.Slash || after === Ascii.CloseBracket;
  if (before === Ascii.Slash || before === Ascii.Dot || before === Ascii.Minus) return false;
  return !((after === Ascii.Dot || after === Ascii.Minus) && to + 1 < end && isAlphanumeric(byteAt(to + 1)));
}

function startOfKey(start: i32, at: i32): i32 {
  for (; at > start; at--) {
    const byte = byteAt(at - 1);
    if (!isAlphanumeric(byte) && byte !== Ascii.Underscore && byte !== Ascii.Dot && byte !== Ascii.Minus) break;
  }
  return at;
}

/** Returns the place after `=`, `="` or `": "`, or 0 if none of them follows. */
function startOfValue(keyEnd: i32, end: i32): i32 {
  let at = keyEnd + 1;
  if (isAnyQuote(byteAt(keyEnd))) {
    at = skipSpace(at, end);
    if (at >= end || byteAt(at) !== Ascii.Colon) return 0;
    at = skipSpace(at + 1, end);
  } else if (byteAt(keyEnd) !== Ascii.Equals) return 0;
  return isAnyQuote(byteAt(at)) ? at + 1 : at;
}

/** @inline */
function isAnyQuote(byte: i32): boolean {
  return byte === Ascii.Quote || byte === Ascii.Apostrophe;
}

function endOfValue(at: i32, end: i32): i32 {
  while (at < end && (isAlphanumeric(byteAt(at)) || byteAt(at) === Ascii.Dot || byteAt(at) === Ascii.Percent)) at++;
  return at;
}

function endOfString(at: i32, end: i32): i32 {
  while ((at = next(stringStops, at, end)) < end && byteAt(at) !== Ascii.Quote)
    at += byteAt(at) === Ascii.Backslash ? 2 : 1;
  return at;
}

export function endOfControlSequence(at: i32, end: i32): i32 {
  if (byteAt(at) !== Ascii.Escape || byteAt(at + 1) !== Ascii.OpenBracket) return at;
  let last = at + 2;
  while (last < end && byteAt(last) >= 0x20 && byteAt(last) < 0x40) last++;
  return last < end && byteAt(last) >= 0x40 && byteAt(last) < 0x7f ? last + 1 : at;
}

/** @inline */
function skipSpace(at: i32, end: i32): i32 {
  while (at < end && byteAt(at) <= Ascii.Space) at++;
  return at;
}
