/** Tells the first line of a log's entry from a further line of its message that happens to have a date. */
import { dayMs } from '../../base/units.js';
import { closeMs } from '../common/log-clock.js';
import type { TimestampMatch } from './stamps.js';

/** How much a line with a time looks like the first of an entry. */
export const Likeness = {
  /** The date follows a label, some words or another cell, as in `Last-Modified: ...` and `7 | ...`. */
  message: 0,
  /** The date is a first cell, follows something else, or is a field of an object without a level or a message. */
  unsure: 1,
  /** The line begins with its time, has a level, or is in a known format. */
  header: 2,
} as const;

const level = /\b(?:TRACE|DEBUG|FINE|INFO|NOTICE|WARN|WARNING|ERROR|SEVERE|FATAL|CRITICAL)\b|\[(?:info|warn|error)\]/;
/** Matches the beginnings of syslog, access logs, Ruby's logger, Rails and Redis. */
const knownPrefix = /^<\d+>|^\S+ \S+ .* \[$|^[DIWEF], \[$|^Started [A-Z]+ "|^\d+:[A-Z] $/;
/** `docker compose logs`, `kubectl logs --prefix` and `grep` name the source of each line. */
const sourcePrefix = /^(?:[A-Za-z][\w.-]* +\| |\[pod\/\S+\] |\S*[./][\w-]+:(?:\d+:)?)\W?$/;
/** Words follow the time, and no further cell. */
const message = /^\W? +[^\s|,;]/;
/** A comma before a blank is that of a sentence or a weekday. */
const cellEnd = /[|;\t]|,(?! )/g;
const messagePrefix = /(?:: +|[|,;\t] *|[a-z]{2} [a-z]+ )["[]?(?:[A-Z][a-z]{2,8},? )?$/;
const eventKey = /\b(?:level|lvl|severity|msg|message|log|event|@[lm]t?)(?:"\s*:|=)/i;

export function likenessOfStamp(head: string, { index, text }: TimestampMatch): number {
  const isLeading = index < 2 || /^\W?[A-Z][a-z]{2,8},? $/.test(head.slice(0, index));
  if (isLeading && !/^ *[|,;\t]/.test(head.slice(index + text.length))) return Likeness.header;
  if (level.test(head)) return Likeness.header;
  const before = head.slice(0, index);
  if (knownPrefix.test(before)) return Likeness.header;
  if (sourcePrefix.test(before) && message.test(head.slice(index + text.length))) return Likeness.header;
  return isLeading || !messagePrefix.test(before) ? Likeness.unsure : Likeness.message;
}

/**
 * Names the cell that holds the time by the delimiters up to its end, or returns undefined if it is in none. A level in
 * one row of a table must not make the other rows a part of that row's message.
 */
export function cellOf(head: string, { index, text }: TimestampMatch): string | undefined {
  const before = head.slice(0, index).match(cellEnd)?.join('') ?? '';
  const after = /^"? *([|,;\t])/.exec(head.slice(index + text.length))?.[1] ?? '';
  return before === '' && after === '' ? undefined : `${before} ${after}`;
}

export function likenessOfFields(line: string): number {
  return eventKey.test(line) ? Likeness.header : Likeness.unsure;
}

/**
 * Whether a date that is `stepMs` after the time of the entry belongs to the entry's message. Logs move on, so a line
 * that may be a first one is doubted only if it goes far back. A date that cannot be used has the step NaN.
 */
export function isPartOfEntry(likeness: number, entryLikeness: number, stepMs: number): boolean {
  if (likeness >= entryLikeness) return false;
  return likeness === Likeness.message ? !(Math.abs(stepMs) <= closeMs) : stepMs < -dayMs;
}
