/**
 * Finds the level in a line of JSON, logfmt or text. Nothing is validated, because a line that was cut has a level too.
 * kernels/text/level.ts follows the same rules for a segment's column, so change both.
 */
import { decodeEscapes, endOfControlSequence } from './common/escapes.js';
import { hasAt } from './common/fields.js';
import { endOfDullWords, mayBeLevelWord } from './dull-words.js';
import * as levels from './level.js';
import type { Level } from './level.js';
import { endOfQuery } from './url-query.js';

// V8 folds a module's own constants into hot loops, but not imported ones.
const { endsLevelKey, folded, keyAt, keys, levelOfName, levelOfSyslog, levelWords, numberAt, StatedLevel } = levels;

/** These bound the cost of a long line. In text a level comes early, but in JSON it may follow a stack trace. */
const textBytesMax = 4096;
const jsonBytesMax = 256 * 1024;

const quote = 0x22;
const backslash = 0x5c;
const space = 0x20;
const colon = 0x3a;
const equals = 0x3d;
const questionMark = 0x3f;
const brace = 0x7b;
const dockerStart = Buffer.from('{"log":"');
/** Loguru and NestJS have these levels, which are ordinary words in other layouts. */
const rareLevel = /^(?:SUCCESS {2}\||LOG \[)/;
/** Programs and threads have these names too. */
const tagBeforeLevel =
  /^(?:[Tt]race|[Aa]lert|[Nn]ote|[Ff]ine)\W+(?:DEBUG|INFO|NOTICE|WARN|WARNING|ERROR|CRITICAL|FATAL)\b/;

/** Marks the bytes between words that the search can ignore. */
const isPlain = folded.map((letter, byte) =>
  Number(letter === 0 && ![quote, equals, questionMark, backslash, brace, 0x1b].includes(byte)),
);

const ofJson = new StatedLevel();
const ofText = new StatedLevel();
/** The state of the `keys` trie after the path to each open object. No known key is nested more deeply. */
const paths = new Uint16Array(6);
const messageBuffer = Buffer.alloc(textBytesMax);

/**
 * Returns the level that the line states, or else the hint, or else its first level word.
 *
 * @param hint see `FieldsLevel`
 */
export function levelOfLine(bytes: Buffer, start: number, end: number, hint?: Level): Level | undefined {
  const isJson = bytes[start] === brace;
  const stated = isJson ? levelOfJson(bytes, start, end) : levelOfPriority(bytes, start, end);
  return stated ?? levelOfText(bytes, start, Math.min(end, start + textBytesMax), end, hint);
}

/** Syslog and systemd's services begin a line with `<3>`. */
function levelOfPriority(bytes: Buffer, start: number, end: number): Level | undefined {
  if (bytes[start] !== 0x3c) return undefined;
  let close = start + 2;
  while (close < start + 4 && bytes[close] !== 0x3e) close += 1;
  const priority = close < end && bytes[close] === 0x3e ? numberAt(bytes, start + 1, close) : -1;
  return priority >= 0 && priority < 192 ? levelOfSyslog(priority & 7) : undefined;
}

function levelOfJson(bytes: Buffer, start: number, lineEnd: number): Level | undefined {
  const end = Math.min(lineEnd, start + jsonBytesMax);
  let depth = 0;
  let path = 1;
  let message = -1;
  ofJson.clear();
  for (let at = start; at < end;) {
    const byte = bytes[at++];
    if (byte !== quote) {
      if (byte === brace || byte === 0x5b) {
        if (++depth < paths.length) paths[depth] = path;
        path = 0;
      } else if (byte === 0x7d || byte === 0x5d) {
        if (--depth === 0) break;
        path = 0;
      }
      continue;
    }
    const from = at;
    const to = endOfString(bytes, from, end);
    at = skipSpace(bytes, to + 1, end);
    if (at >= end || bytes[at] !== colon) continue;
    path = depth < paths.length ? keys.follow(paths[depth] as number, bytes, from, to) : 0;
    const key = path === 0 ? undefined : keyAt(bytes, from, to, path);
    if (key === undefined) continue;
    at = skipSpace(bytes, at + 1, end);
    const value = bytes[at] === quote ? at + 1 : at;
    if (key.isMessage) message = value > at ? at : message;
    else if (ofJson.add(key, bytes, value, endOfValue(bytes, value, end))) break;
  }
  return (
    ofJson.level() ??
    (message < 0 ? undefined : levelOfWrapped(bytes, message, end, hasAt(bytes, start, end, dockerStart)))
  );
}

/** Docker and shippers put the line of a logger into a string, whose quote is at `start`. */
function levelOfWrapped(bytes: Buffer, start: number, lineEnd: number, isDocker: boolean): Level | undefined {
  if (isKlog(bytes, start + 1, lineEnd)) return levelOfName(bytes, start + 1, start + 2);
  if ((bytes[start + 1] !== brace && !isDocker) || bytes === messageBuffer) return undefined;
  const end = endOfString(bytes, start + 1, Math.min(lineEnd, start + messageBuffer.length));
  const inner = decodeEscapes({ bytes, start, end }, () => messageBuffer);
  return inner && (isDocker ? levelOfLine : levelOfJson)(inner.bytes, 1, inner.end);
}

/** Makes one pass over the words. The header of a line ends at its first field. */
function levelOfText(bytes: Buffer, start: number, end: number, lineEnd: number, given?: Level): Level | undefined {
  let hint = given;
  let firstWord: Level | undefined;
  let isHeader = bytes[start] !== brace;
  let mayHaveJson = isHeader;
  let isQuoted = false;
  /** This counts the words that are not part of a time, a key or a value. */
  let words = 0;
  ofText.clear();
  for (let at = start; at < end;) {
    const first = bytes[at] as number;
    if (isPlain[first] === 1) {
      at += 1;
      continue;
    }
    if (folded[first] === 0) {
      if (first === quote) isQuoted = !isQuoted;
      else if (first === equals) isHeader = false;
      else if (first === backslash && folded[bytes[at + 1] as number] === 0) at += 1;
      else if (first === 0x1b) at = Math.max(at, endOfControlSequence(bytes, at, end) - 1);
      else if (first === questionMark) {
        // A URL's query is skipped, because the client chose its words.
        const queryEnd = endOfQuery(bytes, start, at + 1, end);
        if (isHeader && queryEnd > at + 1) isHeader = !bytes.subarray(at, queryEnd).includes(equals);
        at = queryEnd - 1;
      } else if (first === brace && mayHaveJson && isHeader && !isQuoted) {
        mayHaveJson = false;
        const stated = levelOfJson(bytes, at, lineEnd);
        if (stated !== undefined) return stated;
        isHeader = bytes[at + 1] !== quote;
      }
      at += 1;
      continue;
    }
    const from = at;
    do at += 1;
    while (at < end && folded[bytes[at] as number] !== 0);
    if (first <= 0x39) continue;

    const after = at < end ? bytes[at] : 0;
    const value = after === equals || after === quote || after === 0x27 ? startOfValue(bytes, at, end) : -1;
    if (value >= 0) {
      const key = isQuoted ? undefined : keyAt(bytes, startOfKey(bytes, start, from), at);
      // In a sentence, as in `battery level=50`, a number is no level.
      const counts = key !== undefined && (words === 0 || (bytes[value] as number) > 0x39);
      if (counts && ofText.add(key, bytes, value, endOfValue(bytes, value, end))) break;
      if (endsLevelKey(bytes, from, at)) hint ??= levelWords.get(bytes, value, endOfValue(bytes, value, end))?.level;
      continue;
    }
    if (
      isHeader &&
      first < 0x61 &&
      (at - from === 1 || (bytes[from + 1] as number) <= 0x39) &&
      isLevelLetter(bytes, start, from, at, end, words)
    ) {
      const stated = levelOfName(bytes, from, from + 1);
      if (stated !== undefined) return stated;
    }
    const word = at - from > 2 && mayBeLevelWord(bytes, from) ? levelWords.get(bytes, from, at) : undefined;
    if (word !== undefined && standsAlone(bytes, from, at, start, lineEnd)) {
      const { level, usage } = word;
      const isInCapitals = (bytes[at - 1] as number) < 0x61;
      const counts = usage === 'word' || (usage === 'capitals' && isInCapitals);
      if (isHeader && counts && isInCapitals) return level;
      if (isHeader && usage === 'value' && isInCapitals && words < 2 && matchesAt(rareLevel, bytes, from, end))
        return level;
      const mayBeStated = isHeader && !isQuoted && (usage !== 'value' || (isInCapitals && bytes[at] === colon));
      // A sentence would begin with a capital.
      const followsTime = counts && words === 0 && first >= 0x61 && from > start + 8;
      if (mayBeStated && (followsTime || isSetApart(bytes, start, from, at, end, words === 0 || isInCapitals))) {
        if (isNameBeforeLevel(bytes, at, end) || (!counts && matchesAt(tagBeforeLevel, bytes, from, end))) continue;
        if (isSetApart(bytes, start, from, at, end, isInCapitals)) return level;
        // A message can begin like this too, so a field still wins.
        hint = level;
        isHeader = false;
      }
      if (counts) firstWord ??= level;
    }
    if (isHeader && at - from > 3) words += 1;
    // From here on nothing depends on the exact number of words.
    if (!isHeader || words > 1) at = endOfDullWords(bytes, at, end);
  }
  return ofText.level() ?? hint ?? firstWord;
}

function matchesAt(pattern: RegExp, bytes: Buffer, from: number, end: number): boolean {
  return pattern.test(bytes.toString('latin1', from, Math.min(end, from + 24)));
}

/** Matches a klog header such as `E0314 06:00`. */
function isKlog(bytes: Buffer, from: number, end: number): boolean {
  return (
    from + 8 < end && bytes[from + 5] === space && bytes[from + 8] === colon && numberAt(bytes, from + 1, from + 5) > 0
  );
}

/** Whether the word begins with a level, as with klog, Android (`812 840 E Tag`, `E/Tag`), Tornado (`[E 26`) and Telegraf (`E!`). */
function isLevelLetter(bytes: Buffer, start: number, from: number, to: number, end: number, words: number): boolean {
  // glog writes the year too.
  if (to - from === 5 || to - from === 9) return isKlog(bytes, to - 5, end) && numberAt(bytes, from + 1, to) > 0;
  if (to - from !== 1 || words > 0 || to + 2 >= end) return false;
  const before = from > start ? bytes[from - 1] : space;
  const after = bytes[to];
  if (before === 0x5b) return after === 0x5d || (after === space && numberAt(bytes, to + 1, to + 3) >= 0);
  if (before !== space) return false;
  // `I/O` has no tag.
  if (after !== space) return after === 0x21 || (after === 0x2f && folded[bytes[to + 2] as number] !== 0);
  let thread = from - 1;
  while (thread > start && bytes[thread - 1] !== space) thread -= 1;
  return thread > start && bytes[start + 2] === 0x2d && numberAt(bytes, thread, from - 1) >= 0;
}

/** Whether the word stands as in `[warn]`, `[core:warn]`, `<warn>`, `| warn |` or between tabs; or as `warn:`, if that `mayLead`. */
function isSetApart(bytes: Buffer, start: number, from: number, to: number, end: number, mayLead: boolean): boolean {
  let next = endOfControlSequence(bytes, to, end);
  if (next < end && bytes[next] === colon) return mayLead;
  while (next < end && bytes[next] === space) next += 1;
  let last = from - 1;
  while (last >= start && bytes[last] === space) last -= 1;
  const after = next < end ? bytes[next] : 0;
  const before = last < start ? after : bytes[last];
  if (after === 0x5d) return before === 0x5b || (before === colon && last === from - 1);
  return after === 0x3e ? before === 0x3c : (after === 0x09 || after === 0x7c) && before === after;
}

/** A logger or a thread may be named like a level, as in `error - INFO - sent`. */
function isNameBeforeLevel(bytes: Buffer, to: number, end: number): boolean {
  if (bytes[to] !== space || bytes[to + 1] !== 0x2d) return false;
  const last = endOfValue(bytes, to + 3, end);
  return (bytes[last - 1] as number) < 0x61 && levelWords.get(bytes, to + 3, last) !== undefined;
}

/** Whether the word is not part of a name or a path, as in `error_count`, `/var/log/error.log` and `debug-mode`. */
function standsAlone(bytes: Buffer, from: number, to: number, start: number, end: number): boolean {
  const before = from > start ? bytes[from - 1] : 0;
  const after = to < end ? bytes[to] : 0;
  const next = to + 1 < end ? (bytes[to + 1] as number) : 0;
  if (before === 0x5f || after === 0x5f) return false;
  // `app.ERROR:`, `-WARN-` and `[main/INFO]` are the formats of loggers.
  if ((bytes[to - 1] as number) < 0x61) return before !== 0x2f || after === 0x5d;
  return (
    before !== 0x2f && before !== 0x2e && before !== 0x2d && !((after === 0x2e || after === 0x2d) && folded[next] !== 0)
  );
}

function startOfKey(bytes: Buffer, start: number, lastWord: number): number {
  let at = lastWord;
  for (; at > start; at -= 1) {
    const byte = bytes[at - 1] as number;
    if (folded[byte] === 0 && byte !== 0x5f && byte !== 0x2e && byte !== 0x2d) break;
  }
  return at;
}

/** Returns the offset after `=`, `="` or `": "`, or -1 if none of them follows. */
function startOfValue(bytes: Buffer, keyEnd: number, end: number): number {
  let at = keyEnd + 1;
  if (bytes[keyEnd] === quote || bytes[keyEnd] === 0x27) {
    at = skipSpace(bytes, at, end);
    if (at >= end || bytes[at] !== colon) return -1;
    at = skipSpace(bytes, at + 1, end);
  } else if (bytes[keyEnd] !== equals) return -1;
  return bytes[at] === quote || bytes[at] === 0x27 ? at + 1 : at;
}

function endOfValue(bytes: Buffer, start: number, end: number): number {
  let at = start;
  while (at < end && (folded[bytes[at] as number] !== 0 || bytes[at] === 0x2e || bytes[at] === 0x25)) at += 1;
  return at;
}

function endOfString(bytes: Buffer, start: number, end: number): number {
  for (let at = start; at < end; at += 1) {
    const byte = bytes[at];
    if (byte === quote) return at;
    if (byte === backslash) at += 1;
  }
  return end;
}

function skipSpace(bytes: Buffer, start: number, end: number): number {
  let at = start;
  while (at < end && (bytes[at] as number) <= space) at += 1;
  return at;
}
