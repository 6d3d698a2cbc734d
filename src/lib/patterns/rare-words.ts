/** Finds values where several words of a line vary together, so that no two lines differ in one place only. */
import type { WordSpan } from './slots.js';
import { mayBeValue } from './slots.js';
import type { Wording } from './words.js';

/** At least this many wordings must differ only in their rare words. */
const wordingsMin = 6;
/** A word is rare if its frequency is below this fraction of the median word's in its line. */
const rareShare = 1 / 4;

/** Returns all rare values of each wording that has any, from left to right. */
export function rareValuesOf(wordings: readonly Wording[]): Map<Wording, WordSpan[]> {
  const frequencies = new Map<string, number>();
  for (const { words } of wordings)
    for (const { text } of words) frequencies.set(text, (frequencies.get(text) ?? 0) + 1);
  const byFrame = new Map<string, [Wording, WordSpan[]][]>();
  for (const wording of wordings) {
    const counts = wording.words.map(({ text }) => frequencies.get(text) ?? 0);
    const usual = counts.toSorted((a, b) => a - b)[Math.floor(counts.length / 2)] ?? 0;
    const isRare = counts.map((count) => count < rareShare * usual);
    const spans = isRare.flatMap((rare, from) => (rare ? [{ wording, from, to: from + 1 }] : []));
    // Consecutive rare words are more likely a rare message.
    if (spans.length < 2 || spans.some((span) => isRare[span.to] === true || !mayBeValue(span))) continue;
    const frame = wording.words.map(({ text }, at) => (isRare[at] === true ? '' : text)).join(' ');
    const fitting = byFrame.get(frame) ?? [];
    fitting.push([wording, spans]);
    byFrame.set(frame, fitting);
  }
  return new Map([...byFrame.values()].filter(({ length }) => length >= wordingsMin).flat());
}
