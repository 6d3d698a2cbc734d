/**
 * Defines the levels and the fields that state them. The same rules hold for labels, attributes and the fields of a
 * line.
 */

export type Level = 'trace' | 'debug' | 'info' | 'warn' | 'error' | 'critical' | 'fatal';

/**
 * Every spelling counts as the value of a level field. Many are ordinary words too, so in plain text a spelling counts:
 * - `word`: anywhere;
 * - `capitals`: in capitals, or set apart as in `[crit]`;
 * - `apart`: only when it is set apart;
 * - `value`: only in capitals in a few known layouts, such as `LOG:`.
 */
type Usage = 'word' | 'capitals' | 'apart' | 'value';

export const spellings: Record<Level, Partial<Record<Usage, string>>> = {
  trace: { capitals: 'trace trc trac trce vrb finer finest', apart: 'verbose silly' },
  debug: { word: 'debug', capitals: 'dbg debu dbug', apart: 'fine', value: 'config' },
  info: { word: 'info notice', capitals: 'inf information informational', apart: 'note', value: 'log http success' },
  warn: { word: 'warn warning', capitals: 'wrn' },
  error: { word: 'error', capitals: 'err erro eror severe', apart: 'fail', value: 'exception' },
  critical: { word: 'critical', capitals: 'crit alert dpanic' },
  fatal: { word: 'fatal panic emerg emergency', capitals: 'ftl fata pani' },
};

export const levelLetters: Readonly<Record<string, Level>> = {
  V: 'trace',
  T: 'trace',
  D: 'debug',
  I: 'info',
  W: 'warn',
  E: 'error',
  C: 'critical',
  F: 'fatal',
};

type Scale = (number: number) => Level | undefined;

/** Each level reaches from its number up to the next. */
function scale(starts: Readonly<Record<number, Level>>, last: number): Scale {
  const steps = Object.entries(starts)
    .map(([start, level]) => ({ start: Number(start), level }))
    .reverse();
  return (number) => (number > last ? undefined : steps.find(({ start }) => start <= number)?.level);
}

export const levelOfSyslog = scale({ 0: 'fatal', 1: 'critical', 3: 'error', 4: 'warn', 5: 'info', 7: 'debug' }, 7);
const otlp = scale({ 1: 'trace', 5: 'debug', 9: 'info', 13: 'warn', 17: 'error', 21: 'fatal' }, 24);
const python = scale({ 1: 'trace', 10: 'debug', 20: 'info', 30: 'warn', 40: 'error', 50: 'critical' }, 50);
const dotnet = scale({ 0: 'trace', 1: 'debug', 2: 'info', 3: 'warn', 4: 'error', 5: 'critical' }, 5);
const windows = scale({ 0: 'info', 1: 'critical', 2: 'error', 3: 'warn', 4: 'info', 5: 'trace' }, 5);
const pino = scale({ 10: 'trace', 20: 'debug', 30: 'info', 40: 'warn', 50: 'error', 60: 'fatal' }, 60);
const monolog = scale({ 100: 'debug', 200: 'info', 300: 'warn', 400: 'error', 500: 'critical', 600: 'fatal' }, 600);
const google = scale({ 100: 'debug', 200: 'info', 400: 'warn', 500: 'error', 600: 'critical', 800: 'fatal' }, 800);
const log4j = scale(
  { 5000: 'trace', 10000: 'debug', 20000: 'info', 30000: 'warn', 40000: 'error', 50000: 'fatal' },
  50000,
);

/** Formats that are known by their other fields, as bits. */
const Format = { syslog: 1, windows: 2, python: 4, dotnet: 8, serilog: 16, mongodb: 32, gelf: 64 } as const;

/** Loggers disagree on small numbers, even on their direction, so those count only in a known format. */
function anyScale(number: number, formats: number): Level | undefined {
  if (number >= 5000) return number % 5000 === 0 ? log4j(number) : undefined;
  if (number >= 100) return number % 50 === 0 ? monolog(number) : undefined;
  if (number >= 10) return number % 5 === 0 ? (formats & Format.python ? python : pino)(number) : undefined;
  if (formats & (Format.syslog | Format.gelf)) return levelOfSyslog(number);
  if (formats & Format.windows) return windows(number);
  return formats & Format.dotnet ? dotnet(number) : undefined;
}

export interface Key {
  /** If set, the field holds the name of a level. The lowest rank wins, and any name wins over a number. */
  readonly rank?: number;
  readonly scale?: (number: number, formats: number) => Level | undefined;
  /** The field counts only in this format. */
  readonly needs?: number;
  /** The field is a sign of this format. */
  readonly shows?: number;
  /** The field counts only with this value. */
  readonly value?: string;
  /** The field counts only if its name begins with one of these characters. */
  readonly initials?: string;
  /**
   * The field counts only when no other field gives a level, because journald sets it for programs that state their
   * own.
   */
  readonly isFallback?: boolean;
  /** The field may hold the whole line of another logger. */
  readonly isMessage?: boolean;
}

/** Whether the field can give a level, and is not only a sign of how to read another. */
export const showsLevel = ({ rank, scale: own, shows }: Key): boolean =>
  rank !== undefined || own !== undefined || shows === Format.serilog;

/** Case, punctuation and nesting make no difference: `log.level` is also `LogLevel`, `log_level` and `{"log":{"level":`. */
export const keyList: readonly (readonly [names: string, key: Key])[] = [
  ['level lvl log.level', { rank: 0, scale: anyScale }],
  ['level.name record.level.name', { rank: 0 }],
  ['severity', { rank: 1, scale: (number, formats) => (formats & Format.syslog ? levelOfSyslog : google)(number) }],
  ['severity.text severity.name severity.label error.severity level.display.name', { rank: 1 }],
  ['syslog.severity log.syslog.severity.name log.syslog.severity.code', { rank: 2, scale: levelOfSyslog }],
  ['l', { rank: 0, initials: '@_L' }],
  ['s', { rank: 2, needs: Format.mongodb }],
  ['severity.number', { scale: otlp }],
  ['level.no level.number', { scale: python }],
  ['level.value', { scale: log4j }],
  ['priority', { scale: levelOfSyslog, initials: 'P', isFallback: true }],
  ['facility short.message', { shows: Format.syslog }],
  ['version', { shows: Format.gelf, value: '1.1' }],
  ['provider.name', { shows: Format.windows }],
  ['func.name lineno', { shows: Format.python }],
  ['category', { shows: Format.dotnet, initials: 'C' }],
  ['t mt', { shows: Format.serilog, initials: '@_' }],
  ['ctx', { shows: Format.mongodb }],
  ['log message msg', { isMessage: true }],
];

/** Maps letters to lower case, digits to themselves, and all other bytes to 0. */
export const folded = Uint8Array.from({ length: 256 }, (_, byte) =>
  /[a-z\d]/i.test(String.fromCharCode(byte)) ? byte | 0x20 : 0,
);

/** Looks up words by their letters and digits. Most lookups fail at the first or second byte. */
class Trie<Value> {
  /** State 0 is the dead end, and 1 the start. */
  readonly #next: Uint16Array;
  readonly values: (Value | undefined)[] = [undefined, undefined];

  constructor(entries: readonly (readonly [words: string, value: Value])[]) {
    this.#next = new Uint16Array(128 * entries.reduce((states, [words]) => states + words.length, 2));
    for (const [words, value] of entries) {
      for (const word of words.replaceAll('.', '').split(' ')) {
        let state = 1;
        for (const byte of Buffer.from(word))
          state = this.#next[128 * state + byte] ||= this.values.push(undefined) - 1;
        this.values[state] = value;
      }
    }
  }

  follow(from: number, bytes: Buffer, start: number, end: number): number {
    let state = from;
    for (let at = start; at < end && state !== 0; at += 1) {
      const byte = folded[bytes[at] as number] as number;
      if (byte !== 0) state = this.#next[128 * state + byte] as number;
    }
    return state;
  }

  get(bytes: Buffer, start: number, end: number): Value | undefined {
    return this.values[this.follow(1, bytes, start, end)];
  }
}

export const keys = new Trie(keyList);
export const levelWords = new Trie(
  Object.entries(spellings).flatMap(([level, usages]) =>
    Object.entries(usages).map(([usage, words]) => [words, { level: level as Level, usage: usage as Usage }] as const),
  ),
);

/** Each spelling has at least three letters. */
export const levelSpellings: readonly string[] = Object.values(spellings).flatMap((usages) =>
  Object.values(usages).flatMap((words) => words.split(' ')),
);

/**
 * Looks up the key in `bytes[start, end)`.
 * @param state the state of the `keys` trie after those bytes
 */
export function keyAt(
  bytes: Buffer,
  start: number,
  end: number,
  state = keys.follow(1, bytes, start, end),
): Key | undefined {
  const key = keys.values[state];
  if (key?.initials === undefined) return key;
  // journald's PRIORITY is in capitals throughout, and that of a job or a ticket is not.
  const isOtherPriority = key.scale !== undefined && (bytes[end - 1] as number) > 0x5a;
  return !isOtherPriority && key.initials.includes(String.fromCharCode(bytes[start] as number)) ? key : undefined;
}

/** Whether a key that ends in this word, such as `app_level`, may hold the level when nothing else does. */
export function endsLevelKey(bytes: Buffer, start: number, end: number): boolean {
  return end - start > 2 && keys.get(bytes, start, end)?.rank !== undefined;
}

/** Reads a name or a capital letter, also with a step after it, as in OTLP's `ERROR2` and slog's `INFO+2`. */
export function levelOfName(bytes: Buffer, start: number, end: number): Level | undefined {
  let to = start;
  while (to < end && (folded[bytes[to] as number] as number) > 0x39) to += 1;
  if (to - start === 1) return end - to > 1 ? undefined : levelLetters[String.fromCharCode(bytes[start] as number)];
  return levelWords.get(bytes, start, to)?.level;
}

/** Returns -1 unless the bytes are a whole number. */
export function numberAt(bytes: Buffer, start: number, end: number): number {
  let number = start < end ? 0 : -1;
  for (let at = start; at < end; at += 1) {
    const digit = (bytes[at] as number) - 0x30;
    if (digit < 0 || digit > 9) return -1;
    number = 10 * number + digit;
  }
  return number;
}

const noRank = 9;

/** Weighs the fields of one record. */
export class StatedLevel {
  #name: Level | undefined;
  #rank = noRank;
  #needs = 0;
  #scale: Key['scale'];
  #number = 0;
  #formats = 0;
  #fallback: Level | undefined;

  clear(): void {
    this.#name = this.#scale = this.#fallback = undefined;
    this.#rank = noRank;
    this.#formats = 0;
  }

  /** Adds a field whose value is `bytes[start, end)`. Returns true if no later field can change the level. */
  add(key: Key, bytes: Buffer, start: number, end: number): boolean {
    if (
      key.value !== undefined &&
      (end - start !== key.value.length || bytes.toString('latin1', start, end) !== key.value)
    )
      return false;
    this.#formats |= key.shows ?? 0;
    const rank = key.rank ?? noRank;
    const name = rank < this.#rank ? levelOfName(bytes, start, end) : undefined;
    if (name !== undefined) {
      this.#name = name;
      this.#rank = rank;
      this.#needs = key.needs ?? 0;
      return rank === 0;
    }
    // A key that holds only numbers has one scale, which makes it the better guide.
    const isBetter =
      this.#scale === undefined || key.rank === undefined || this.#scale(this.#number, this.#formats) === undefined;
    const number = key.scale !== undefined && isBetter ? numberAt(bytes, start, end) : -1;
    if (key.isFallback) this.#fallback = key.scale?.(number, 0);
    else if (number >= 0) {
      this.#scale = key.scale;
      this.#number = number;
    }
    return false;
  }

  level(): Level | undefined {
    if (this.#name !== undefined && (this.#needs & ~this.#formats) === 0) return this.#name;
    // Serilog's compact format leaves out the level Information.
    return (
      this.#scale?.(this.#number, this.#formats) ??
      this.#fallback ??
      (this.#formats & Format.serilog ? 'info' : undefined)
    );
  }
}

/** The level according to labels or attributes. A hint comes from a key that only ends like a level's. */
export interface FieldsLevel {
  readonly stated: Level | undefined;
  readonly hint: Level | undefined;
}

const knownNames = new Map<string, Key | 'hint' | 'other'>();
const knownNamesMax = 4096;
const nameLengthMax = 256;
const ofFields = new StatedLevel();
/** No level name is longer than this buffer. */
const valueBytes = Buffer.alloc(16);

export function levelOfFields(fields: ReadonlyMap<string, string>): FieldsLevel {
  let hint: Level | undefined;
  ofFields.clear();
  for (const name of fields.keys()) {
    const key = knownNames.get(name) ?? learnName(name);
    if (key === 'other') continue;
    const value = fields.get(name) ?? '';
    const length = Math.min(value.length, valueBytes.length);
    for (let at = 0; at < length; at += 1) valueBytes[at] = Math.min(value.charCodeAt(at), 0xff);
    if (key === 'hint') hint ??= levelWords.get(valueBytes, 0, length)?.level;
    else if (ofFields.add(key, valueBytes, 0, length)) break;
  }
  return { stated: ofFields.level(), hint };
}

/** Whether a label or an attribute of this name can change the result of `levelOfFields`. */
export const bearsOnLevel = (name: string): boolean => (knownNames.get(name) ?? learnName(name)) !== 'other';

function learnName(name: string): Key | 'hint' | 'other' {
  if (name.length > nameLengthMax) return 'other';
  const bytes = Buffer.from(name);
  const lastWord = bytes.findLastIndex((byte) => folded[byte] === 0) + 1;
  const key = keyAt(bytes, 0, bytes.length) ?? (endsLevelKey(bytes, lastWord, bytes.length) ? 'hint' : 'other');
  if (knownNames.size >= knownNamesMax) knownNames.clear();
  knownNames.set(name, key);
  return key;
}
