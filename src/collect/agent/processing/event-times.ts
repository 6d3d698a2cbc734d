/** Finds the event times of one output's records, in the field that the pipeline names or by detection. */
import { absurdTime, EventTimeFinder, timeKeys, timeModes } from '../../../lib/parsers/event-time/finder.js';
import type { EventTimeMemory } from '../../../lib/parsers/event-time/finder.js';
import type { FieldKey, ParsedFields } from '../../../lib/parsers/common/fields.js';
import type { CompiledParsing, CompiledTime } from '../../../server/pipelines/check-parsing.js';
import type { EventTime } from '../../../server/pipelines/pipeline.js';
import type { TopicTime } from '../common/source.js';
import type { TextEntry } from './entry.js';

/** The time settings that all sources of a pipeline share. */
export interface TimePlan {
  readonly given: EventTime | undefined;
  /** The finder knows JSON and logfmt itself, but not the fields of other parsers. */
  readonly searchesFields: boolean;
  /** A row of CSV is an event of its own, and continues no other. */
  readonly hasRows: boolean;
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
const simplified = (name: string): string => name.toLowerCase().replaceAll(/[^a-z]/g, '');
const timeNames = timeKeys.map(simplified);
const ranks = new WeakMap<FieldKey, number>();

export class EventTimes {
  /** The modification time of the current file. */
  writtenMs: number | undefined;
  /** The pipeline's zone, else the topic's, else the machine's. */
  zone: CompiledParsing['zone'] | undefined;
  readonly #plan: TimePlan;
  #topic: TopicTime | undefined;
  #named: CompiledTime | undefined;
  #namesake: CompiledTime | undefined;
  #finder: EventTimeFinder | undefined;
  /** The saved state, which is kept until there is a finder. That may need the topic's setting. */
  #restored: Buffer | undefined;

  constructor(plan: TimePlan) {
    this.#plan = plan;
    this.#configure(undefined);
  }

  /** Whether `find` may return anything. */
  isActive(topic: TopicTime | undefined): boolean {
    if (topic !== this.#topic) this.#configure(topic);
    return this.#finder !== undefined || this.#namesake !== undefined;
  }

  /** @param fields undefined for text that is not parsed */
  find({ buffer, start, end, timeNanos }: TextEntry, fields: ParsedFields | undefined): Found {
    const finder = this.#finder;
    const ofNamesake = fields && this.#namesake && readIfPresent(this.#namesake, fields);
    if (ofNamesake !== undefined || finder === undefined) return ofNamesake;
    const { given, searchesFields, hasRows } = this.#plan;
    finder.nowMs = Date.now();
    finder.writtenMs = this.writtenMs;
    if (this.#restored !== undefined) this.#remember(finder, this.#restored);
    if (this.#named !== undefined) {
      const found = fields && this.#readNamed(finder, this.#named, fields);
      if (given?.mode === undefined) return found;
      if (typeof found === 'bigint') finder.previous = found;
      if (fields?.count) return found;
    }
    // The topic's setting is for records that come without a time.
    if (given?.mode === undefined && timeNanos !== undefined) return undefined;
    if (hasRows && fields?.count) finder.previous = undefined;
    const found = searchesFields && fields !== undefined ? this.#findInFields(finder, fields) : undefined;
    return found ?? (finder.findInLine(buffer, start, end) ? finder.nanos : finder.problem);
  }

  save(): Buffer | undefined {
    if (this.#restored !== undefined || this.#finder === undefined) return this.#restored;
    const { memory, previous } = this.#finder;
    const isContinued = previous !== undefined && (this.#named === undefined || this.#plan.given?.mode !== undefined);
    if (!isContinued && memory.orders.length === 0 && memory.column === undefined) return undefined;
    return Buffer.from(JSON.stringify({ ...memory, foundMs: isContinued ? 0 : undefined }));
  }

  restore(saved: Buffer | undefined): void {
    this.#restored = saved;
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
    this.zone = zone;
    this.#named = named;
    this.#namesake = namesake;
    this.#finder =
      wanted !== 'none' && (mode ?? named) ? new EventTimeFinder({ zone, mode, nowMs: Date.now() }) : undefined;
    this.#restored = this.#finder && saved;
  }

  #readNamed(finder: EventTimeFinder, { field, read }: CompiledTime, fields: ParsedFields): Found {
    const index = fields.indexOf(field);
    if (index < 0) return readText(finder, objectAt(field, fields)) ?? `there is no field "${field}" for the time`;
    const layout = this.#plan.given?.layout;
    const nanos = read(fields.buffers[index] as Buffer, fields.starts[index] as number, fields.ends[index] as number);
    // An explicit layout with `%Y` accepts any year.
    const absurdity = nanos === undefined || layout?.includes('%Y') ? undefined : absurdTime(nanos, finder.nowMs);
    if (nanos !== undefined && absurdity === undefined) return nanos;
    const found = layout === undefined ? readText(finder, this.#timeText(fields, index)) : undefined;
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
      const nanos = readText(finder, text);
      if (nanos !== undefined) return nanos;
      const name = (fields.keys[index] as FieldKey).text;
      if (/time|date|^ts$/i.test(name)) problem ??= `field ${name}: ${finder.problem}`;
      // The date alone would hide that its time of day is wrong.
      if (text.includes(':')) break;
    }
    if (problem !== undefined) finder.previous = undefined;
    return problem;
  }

  /** A time of day gets the field `date` before it. The W3C format, which has such fields as `cs-method`, is in UTC. */
  #timeText(fields: ParsedFields, index: number): string {
    const text = fields.text(index);
    if (!/^\d\d?:\d\d/.test(text)) return text;
    const names = fields.keys.slice(0, fields.count).map((key) => key.text.toLowerCase());
    if (!names.includes('date')) return text;
    const isUtc = names.some((name) => /^(cs|sc|c|s)-/.test(name));
    return `${fields.text(names.indexOf('date'))} ${text}${isUtc ? 'Z' : ''}`;
  }
}

function readIfPresent({ field, read }: CompiledTime, fields: ParsedFields): Found {
  const index = fields.indexOf(field);
  if (index < 0) return undefined;
  const nanos = read(fields.buffers[index] as Buffer, fields.starts[index] as number, fields.ends[index] as number);
  const absurdity = nanos === undefined ? undefined : absurdTime(nanos, Date.now());
  return absurdity === undefined ? nanos : ifMeant(nanos, absurdity, fields.text(index));
}

/**
 * An implausible date in text form is used, and the record is marked. An implausible number more likely has the wrong
 * unit.
 */
function ifMeant(nanos: bigint | undefined, problem: string | undefined, text: string): Found {
  if (nanos === undefined || problem === undefined) return undefined;
  return Number.isNaN(Number(text)) ? { nanos, problem } : undefined;
}

function readText(finder: EventTimeFinder, text: string): bigint | undefined {
  const bytes = Buffer.from(text);
  return finder.readValue(bytes, 0, bytes.length) ? finder.nanos : undefined;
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
