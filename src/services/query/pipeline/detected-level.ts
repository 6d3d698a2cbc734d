/** `detected_level`: how severe a record is, in one of a few words. */
import type { RecordView } from '../common/records.js';

export const detectedLevelLabel = 'detected_level';

/** Labels and attributes that hold a level. The first that has a known one counts. */
const levelNames = ['level', 'LEVEL', 'Level', 'severity', 'SEVERITY', 'Severity', 'severity_text', 'lvl', 'log_level'];

const spellings = {
  trace: 'trace trc',
  debug: 'debug dbg',
  info: 'info inf information informational notice',
  warn: 'warn warning wrn',
  error: 'error err severe',
  critical: 'critical crit alert',
  fatal: 'fatal ftl panic emerg emergency',
};
const levels: ReadonlyMap<string, string> = new Map(
  Object.entries(spellings).flatMap(([level, words]) => words.split(' ').map((word) => [word, level] as const)),
);
/** These are ordinary words or names too, so in text they count in capitals only. */
const ambiguous = new Set('trace trc dbg inf information informational wrn err severe crit alert ftl'.split(' '));
/** Last words of keys: `level` also stands for `log.level` and `log_level`. */
const keys = ['level', 'lvl', 'severity', 'loglevel', 'levelname', 'severitytext'];

/** A level comes early in a line, and this bounds the cost of a long one. */
const examinedBytesMax = 4096;

interface Word {
  readonly bytes: Buffer;
  /** Undefined for a key. */
  readonly level: string | undefined;
  readonly needsCapitals: boolean;
}

/** By a hash of the first letter, the last letter and the length, which rules out nearly all other words. */
const words = Array.from({ length: 4096 }, (): Word[] | undefined => undefined);
for (const text of [...levels.keys(), ...keys]) {
  const bytes = Buffer.from(text);
  (words[slotOf(bytes, 0, bytes.length)] ??= []).push({
    bytes,
    level: levels.get(text),
    needsCapitals: ambiguous.has(text),
  });
}
const isAlphanumeric = Uint8Array.from({ length: 256 }, (_, byte) =>
  Number(/[a-z\d]/i.test(String.fromCharCode(byte))),
);

/** From a label or attribute with a level, else from a level field in the line, else from the line's first level word. */
export function detectLevel(record: RecordView): string {
  return levelIn(record.labels) ?? levelIn(record.attributes()) ?? levelOfLine(record.bytes, record.start, record.end);
}

function levelIn(fields: RecordView['labels']): string | undefined {
  if (fields.size === 0) return undefined;
  for (const name of levelNames) {
    const value = fields.get(name);
    const level = value === undefined ? undefined : (levels.get(value) ?? levels.get(value.toLowerCase()));
    if (level !== undefined) return level;
  }
  return undefined;
}

/** One pass over the words. It does not parse: a field is a key, then `=` or `":`, then a level. */
function levelOfLine(bytes: Buffer, start: number, lineEnd: number): string {
  const end = Math.min(lineEnd, start + examinedBytesMax);
  let firstWord: string | undefined;
  let quotedField: string | undefined;
  let valueStart = -1;
  for (let at = start; at < end; at += 1) {
    if (isAlphanumeric[bytes[at] as number] === 0) continue;
    if (bytes[at - 1] === 0x5b && at - 2 >= start && bytes[at - 2] === 0x1b) {
      // The last letter of a colour code, as in `ESC[1;31mERROR`, is no part of the next word.
      while (at < end && (bytes[at] as number) < 0x40) at += 1;
      continue;
    }
    const from = at;
    do at += 1;
    while (at < end && isAlphanumeric[bytes[at] as number] === 1);
    const word = at - from < 3 ? undefined : wordAt(bytes, from, at);
    if (word === undefined) continue;
    if (word.level === undefined) valueStart = startOfValue(bytes, at, end);
    else if (from === valueStart) {
      // A field within another's value, such as `msg="set level=debug"`, counts only if the line has no other.
      if (!isInQuotes(bytes, start, bytes[from - 1] === 0x22 ? from - 1 : from)) return word.level;
      quotedField ??= word.level;
    } else if (firstWord === undefined && standsAlone(bytes, from, at, start, lineEnd)) {
      const isInCapitals = (bytes[at - 1] as number) < 0x61;
      // Plain text that has come to its level, as most does early: the rest need not be read.
      if (isInCapitals && bytes[start] !== 0x7b && !hasField(bytes, start, from)) return word.level;
      if (isInCapitals || !word.needsCapitals) firstWord = word.level;
    }
  }
  return quotedField ?? firstWord ?? 'unknown';
}

function slotOf(bytes: Buffer, start: number, end: number): number {
  return (((bytes[start] as number) & 31) << 7) ^ (((bytes[end - 1] as number) & 31) << 2) ^ ((end - start) & 127);
}

function wordAt(bytes: Buffer, start: number, end: number): Word | undefined {
  const candidates = words[slotOf(bytes, start, end)];
  if (candidates === undefined) return undefined;
  for (const word of candidates) {
    if (word.bytes.length !== end - start) continue;
    let at = start;
    while (at < end && ((bytes[at] as number) | 0x20) === word.bytes[at - start]) at += 1;
    if (at === end) return word;
  }
  return undefined;
}

/** Behind `=`, `="` or `": "`; -1 when none of them follows. */
function startOfValue(bytes: Buffer, keyEnd: number, end: number): number {
  let at = keyEnd + 1;
  if (bytes[keyEnd] === 0x22) {
    while (at < end && bytes[at] === 0x20) at += 1;
    if (bytes[at++] !== 0x3a) return -1;
    while (at < end && bytes[at] === 0x20) at += 1;
  } else if (bytes[keyEnd] !== 0x3d) return -1;
  return bytes[at] === 0x22 ? at + 1 : at;
}

/** Not a part of a name or a path, as in `error_count`, `/var/log/error.log` and `debug-mode`, and not a key. */
function standsAlone(bytes: Buffer, from: number, to: number, start: number, end: number): boolean {
  const before = from > start ? bytes[from - 1] : 0;
  const after = to < end ? bytes[to] : 0;
  const next = to + 1 < end ? (bytes[to + 1] as number) : 0;
  if (before === 0x5f || before === 0x2f || after === 0x5f || after === 0x3d) return false;
  if (after === 0x22 && next === 0x3a) return false;
  // `app.ERROR:` and `-WARN-` are the formats of loggers.
  if ((bytes[to - 1] as number) < 0x61) return true;
  return before !== 0x2e && before !== 0x2d && !((after === 0x2e || after === 0x2d) && isAlphanumeric[next] === 1);
}

function isInQuotes(bytes: Buffer, start: number, position: number): boolean {
  let isInside = false;
  for (let at = start; at < position; at += bytes[at] === 0x5c ? 2 : 1) if (bytes[at] === 0x22) isInside = !isInside;
  return isInside;
}

function hasField(bytes: Buffer, start: number, end: number): boolean {
  for (let at = start; at < end; at += 1) if (bytes[at] === 0x3d) return true;
  return false;
}
