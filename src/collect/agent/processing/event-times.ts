/** Finds the event times of one output's records, in the field that the pipeline names or by detection. */
import { absurdTime, EventTimeFinder, timeKeys, timeModes } from '../../../lib/parsers/event-time/finder.js';
import type { EventTimeMemory } from '../../../lib/parsers/event-time/finder.js';
import { indexOfByte, type FieldKey, type ParsedFields } from '../../../lib/parsers/common/fields.js';
import { LogClock, namesUtc } from '../../../lib/parsers/common/log-clock.js';
import type { CompiledParsing, CompiledTime } from '../../../server/pipelines/check-parsing.js';
import type { EventTime } from '../../../server/pipelines/pipeline.js';
import type { SourceLines } from '../common/line-processor.js';
import type { TopicTime } from '../common/source.js';
import type { TextEntry } from './entry.js';

/** The time settings that all sources of a pipeline share. */
export interface TimePlan {
  readonly given: EventTime | undefined;
  /** The finder knows JSON and logfmt itself, but not the fields of other parsers. */
  readonly searchesFields: boolean;
  /** A row of CSV is an event of its own, and continues no other. */
  readonly hasRows: boolean;
  /** The parser reads a time itself, and needs the clock for that. */
  readonly parsesTime: boolean;
  inZone(topicZone: string | undefined): Pick<CompiledParsing, 'zone' | 'time' | 'namesake'>;
}

/** A time in nanoseconds, a problem with the time, both, or undefined if the record has no time. */
type Found = bigint | string | { readonly nanos: bigint; readonly problem: string } | undefined;

export function foundNanosOf(found: Found): bigint | undefined {
  return typeof found === 'string' ? undefined : typeof found === 'object' ? found.nanos : found;
}

export function timeProblemOf(found: Found): string | undefined {
  return typeof found === 'bigint' ? undefined : typeof found === 'object' ? found.problem : found;
}

const shownTimeLengthMax = 60;
/** A file's directives and its first header are among this many lines. */
const headerLinesMax = 100;
const colon = 0x3a;
const simplified = (name: string): string => name.toLowerCase().replaceAll(/[^a-z]/g, '');
const timeNames = timeKeys.map(simplified);
const ranks = new WeakMap<FieldKey, number>();

export class EventTimes {
  /** The modification time of the current file. */
  writtenMs: number | undefined;
  readonly #plan: TimePlan;
  #topic: TopicTime | undefined;
  #named: CompiledTime | undefined;
  #namesake: CompiledTime | undefined;
  #finder: EventTimeFinder | undefined;
  /** Its zone is the pipeline's, else the topic's, else the machine's. */
  #clock = new LogClock(undefined, 0);
  /** The saved state, which is kept until there is a finder. That may need the topic's setting. */
  #restored: Buffer | undefined;
  #lacksFormat = false;

  constructor(plan: TimePlan) {
    this.#plan = plan;
    this.#configure(undefined);
  }

  /** Whether `find` may return anything. */
  isActive(topic: TopicTime | undefined): boolean {
    if (topic !== this.#topic) this.#configure(topic);
    return this.#finder !== undefined || this.#namesake !== undefined;
  }

  /** See `LineProcessor.lacksTimeFormat`. */
  lacksFormat(topic: TopicTime | undefined): boolean {
    return this.isActive(topic) && this.#lacksFormat;
  }

  async readFormat(chunks: SourceLines, hasGap: boolean): Promise<void> {
    const above = new EventTimeFinder({ nowMs: Date.now() });
    let count = 0;
    reading: for await (const lines of chunks)
      for (const { buffer, start, end } of lines) {
        // Only a table's header can change further down.
        if (++count > headerLinesMax && !above.isInTable) break reading;
        // A line with a colon is no header, and nearly every row has one in its time.
        if (count <= headerLinesMax || indexOfByte(buffer, colon, start, end) < 0) above.findInLine(buffer, start, end);
      }
    this.#finder?.takeFormat(above, hasGap);
    this.#lacksFormat = false;
  }

  clockForParser(entry: TextEntry): LogClock | undefined {
    return this.#plan.parsesTime ? this.#clockAt(entry) : undefined;
  }

  /** Returns the source's clock, set for reading the time of this entry. */
  #clockAt({ timeNanos }: TextEntry): LogClock {
    const clock = this.#clock;
    clock.nowMs = Date.now();
    clock.writtenMs = this.writtenMs;
    clock.capturedMs = timeNanos === undefined ? undefined : Number(timeNanos) / 1e6;
    clock.isUtc = false;
    if (this.#finder !== undefined && this.#restored !== undefined) this.#remember(this.#finder, this.#restored);
    return clock;
  }

  /** @param fields undefined for text that is not parsed */
  find(entry: TextEntry, fields: ParsedFields | undefined): Found {
    const { buffer, start, end, timeNanos } = entry;
    const finder = this.#finder;
    const { given, searchesFields, hasRows } = this.#plan;
    // The topic's setting is for records that come without a time.
    const keepsTime = given?.mode === undefined && timeNanos !== undefined;
    if (keepsTime && this.#named === undefined) return undefined;
    const clock = this.#clockAt(entry);
    const ofNamesake = fields && this.#namesake && readIfPresent(this.#namesake, fields, clock);
    if (ofNamesake !== undefined || finder === undefined) return ofNamesake;
    if (this.#named !== undefined) {
      const found = fields && this.#readNamed(finder, this.#named, fields);
      if (given?.mode === undefined) return found;
      if (found !== undefined && typeof found !== 'string') finder.previous = foundNanosOf(found);
      if (fields?.count) return found;
    }
    if (hasRows && fields?.count) finder.previous = undefined;
    const found = searchesFields && fields !== undefined ? this.#findInFields(finder, fields) : undefined;
    return found ?? (finder.findInLine(buffer, start, end) ? doubted(finder.nanos, finder.problem) : finder.problem);
  }

  save(): Buffer | undefined {
    if (this.#restored !== undefined || this.#finder === undefined) return this.#restored;
    const { memory, previous } = this.#finder;
    const isContinued = previous !== undefined && (this.#named === undefined || this.#plan.given?.mode !== undefined);
    const hasLearned = memory.orders.length > 0 || (memory.column ?? memory.isUtc ?? memory.clock) !== undefined;
    if (!isContinued && !hasLearned) return undefined;
    return Buffer.from(JSON.stringify({ ...memory, foundMs: isContinued ? 0 : undefined }));
  }

  restore(saved: Buffer | undefined): void {
    this.#restored = saved;
    this.#lacksFormat &&= saved === undefined;
  }

  /** However long the agent was down, the next line may be the rest of a stack trace. */
  #remember(finder: EventTimeFinder, saved: Buffer): void {
    const memory = JSON.parse(saved.toString()) as EventTimeMemory;
    finder.memory = { ...memory, foundMs: memory.foundMs === undefined ? undefined : finder.nowMs };
    this.#restored = undefined;
  }

  #configure(topic: TopicTime | undefined): void {
    const wanted = this.#plan.given?.mode ?? topic?.time;
    const mode = timeModes.find((known) => known === wanted);
    const { zone, time: named, namesake } = this.#plan.inZone(topic?.timeZone);
    const saved = this.save();
    this.#topic = topic;
    this.#named = named;
    this.#namesake = namesake;
    this.#finder =
      wanted !== 'none' && (mode ?? named) ? new EventTimeFinder({ zone, mode, nowMs: Date.now() }) : undefined;
    this.#clock = this.#finder?.clock ?? new LogClock(zone, 0);
    this.#restored = this.#finder && saved;
    this.#lacksFormat = this.#finder !== undefined && saved === undefined;
  }

  #readNamed(finder: EventTimeFinder, { field, read, isUtc }: CompiledTime, fields: ParsedFields): Found {
    const { clock } = finder;
    const index = fields.indexOf(field);
    if (index < 0)
      return readText(finder, objectAt(field, fields), isUtc) ?? `there is no field "${field}" for the time`;
    const layout = this.#plan.given?.layout;
    const nanos = readField(read, fields, index, clock, isUtc);
    // An explicit layout with `%Y` accepts any year.
    const absurdity = nanos === undefined || layout?.includes('%Y') ? undefined : absurdTime(nanos, finder.nowMs);
    if (nanos !== undefined && absurdity === undefined) return doubted(nanos, clock.doubt);
    const found = layout === undefined ? readText(finder, this.#timeText(fields, index), isUtc) : undefined;
    const shown = JSON.stringify(fields.text(index).slice(0, shownTimeLengthMax));
    const cause = layout === undefined ? finder.problem : absurdity;
    return (
      found ??
      ifMeant(nanos, absurdity, fields.text(index)) ??
      `the field "${field}" is not a time in the expected layout: ${shown}${cause ? `; ${cause}` : ''}`
    );
  }

  #findInFields(finder: EventTimeFinder, fields: ParsedFields): Found {
    const rankAt = (index: number): number => rankOf(fields.keys[index] as FieldKey);
    const indexes: number[] = [];
    for (let index = 0; index < fields.count; index += 1) if (rankAt(index) >= 0) indexes.push(index);
    let problem: string | undefined;
    for (const index of indexes.sort((left, right) => rankAt(left) - rankAt(right))) {
      const text = this.#timeText(fields, index);
      const name = (fields.keys[index] as FieldKey).text;
      const found = readText(finder, text, namesUtc(name));
      if (found !== undefined) return found;
      if (/time|date|^ts$/i.test(name)) problem ??= `field ${name}: ${finder.problem}`;
      // The date alone would hide that its time of day is wrong.
      if (text.includes(':')) break;
    }
    if (problem !== undefined) finder.previous = undefined;
    return problem;
  }

  /** A time of day gets the field `date` before it, and its zone's field after it. The W3C format, which has such fields as `cs-method`, is in UTC. */
  #timeText(fields: ParsedFields, index: number): string {
    const text = fields.text(index);
    if (!/^\d\d?:\d\d/.test(text)) return text;
    const names = fields.keys.slice(0, fields.count).map((key) => key.text.toLowerCase());
    if (!names.includes('date')) return text;
    const isUtc = names.some((name) => /^(cs|sc|c|s)-/.test(name));
    const zoneAt = names.findIndex((name) => name === 'tz' || name === 'timezone');
    const zone = isUtc ? 'Z' : zoneAt < 0 ? '' : ` ${fields.text(zoneAt)}`;
    return `${fields.text(names.indexOf('date'))} ${text}${zone}`;
  }
}

function doubted(nanos: bigint, problem: string | undefined): Found {
  return problem === undefined ? nanos : { nanos, problem };
}

function readField(
  read: CompiledTime['read'],
  fields: ParsedFields,
  index: number,
  clock: LogClock,
  isUtc: boolean,
): bigint | undefined {
  clock.doubt = undefined;
  clock.isUtc = isUtc;
  return read(fields.buffers[index] as Buffer, fields.starts[index] as number, fields.ends[index] as number, clock);
}

function readIfPresent({ field, read }: CompiledTime, fields: ParsedFields, clock: LogClock): Found {
  const index = fields.indexOf(field);
  const nanos = index < 0 ? undefined : readField(read, fields, index, clock, false);
  if (nanos === undefined) return undefined;
  const absurdity = absurdTime(nanos, clock.nowMs);
  return absurdity === undefined ? doubted(nanos, clock.doubt) : ifMeant(nanos, absurdity, fields.text(index));
}

/**
 * An implausible date in text form is used, and the record is marked. An implausible number more likely has the wrong
 * unit.
 */
function ifMeant(nanos: bigint | undefined, problem: string | undefined, text: string): Found {
  if (nanos === undefined || problem === undefined) return undefined;
  return Number.isNaN(Number(text)) ? { nanos, problem } : undefined;
}

function readText(finder: EventTimeFinder, text: string, isUtc: boolean): Found {
  const bytes = Buffer.from(text);
  return finder.readValue(bytes, 0, bytes.length, isUtc) ? doubted(finder.nanos, finder.problem) : undefined;
}

/** Puts a time such as `{"$date": ...}` together again, which the parser has flattened. */
function objectAt(field: string, fields: ParsedFields): string {
  const members = fields.keys
    .slice(0, fields.count)
    .flatMap(({ text }, index) =>
      text.startsWith(`${field}.`) ? [[text.slice(text.lastIndexOf('.') + 1), fields.text(index)]] : [],
    );
  return JSON.stringify(Object.fromEntries(members));
}

/** Returns -1 if the name does not suggest a time. */
function rankOf(key: FieldKey): number {
  let rank = ranks.get(key);
  if (rank === undefined) ranks.set(key, (rank = timeNames.indexOf(simplified(key.text))));
  return rank;
}
