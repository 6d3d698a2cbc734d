/** Puts shapes into groups: those with the same words, once the words that turn out to be values are left out. */
import { eachSpan, mayBeValue, valuesAmong, type WordSpan } from './slots.js';
import type { Wording } from './words.js';

/** Wordings with the same words. The first represents the group, and its `varies` covers all of them. */
export type WordingGroup = [Wording, ...Wording[]];

/** Most rounds take one value out of a group. */
const roundsMax = 8;

/** Changes the wordings, which must be in an order that does not depend on that of the lines. */
export function groupWordings(wordings: readonly Wording[]): WordingGroup[] {
  let groups = joined(wordings.map((wording) => [wording]));
  for (let round = 0; round < roundsMax; round += 1) {
    const firsts = groups.map(([first]) => first);
    const single = valuesOf(firsts);
    const values = single.size > 0 ? single : rareValuesOf(firsts);
    if (values.size === 0) break;
    for (const group of groups) {
      for (const { from, to } of values.get(group[0])?.toReversed() ?? []) {
        for (const { words, varies } of group) {
          words.splice(from, to - from);
          varies.splice(from, to - from + 1, true);
        }
      }
    }
    groups = joined(groups);
  }
  return groups;
}

function joined(groups: readonly WordingGroup[]): WordingGroup[] {
  const byWords = new Map<string, WordingGroup>();
  for (const group of groups) {
    // In Loki no pattern matches both an empty line and another.
    const key = group[0].shape === '' ? '\n' : group[0].words.map(({ text }) => text).join(' ');
    const known = byWords.get(key);
    if (known === undefined) byWords.set(key, group);
    else {
      for (const wording of group) known.push(wording);
      group[0].varies.forEach((varies, gap) => (known[0].varies[gap] ||= varies));
    }
  }
  return [...byWords.values()];
}

/** For each wording that has values, returns the span with the most evidence. */
function valuesOf(wordings: readonly Wording[]): Map<Wording, WordSpan[]> {
  const slots = slotsOf(wordings).sort((a, b) => b.length - a.length);
  const kindsWithHead = slots.filter((spans) => spans.every(({ from, to }) => from === 0 && to <= 1)).length;
  const chosen = new Map<Wording, WordSpan[]>();
  for (const spans of slots) {
    for (const span of valuesAmong(spans, kindsWithHead))
      if (!chosen.has(span.wording)) chosen.set(span.wording, [span]);
  }
  return chosen;
}

/** The spans, of two wordings or more, that have the same words around them. */
function slotsOf(wordings: readonly Wording[]): WordSpan[][] {
  // Most spans are alone in their slot. Counting first spares them an object.
  const words = wordings.reduce((sum, wording) => sum + wording.words.length + 1, 0);
  const counts = new Uint8Array(2 ** Math.ceil(Math.log2(16 * words + 1)));
  const bits = counts.length - 1;
  for (const wording of wordings) {
    eachSurrounding(wording, (key) => (counts[key & bits] = Math.min(2, (counts[key & bits] as number) + 1)));
  }
  const slots = new Map<number, WordSpan[]>();
  for (const wording of wordings) {
    eachSurrounding(wording, (key, from, to) => {
      if (counts[key & bits] !== 2) return;
      const spans = slots.get(key);
      if (spans === undefined) slots.set(key, [{ wording, from, to }]);
      else spans.push({ wording, from, to });
    });
  }
  return [...slots.values()].filter(({ length }) => length > 1);
}

function mixed(hash: number, value: number): number {
  const product = Math.imul(hash ^ value, 0x9e3779b1);
  return product ^ (product >>> 15);
}

/** Visits each span with a hash, of 52 bits, of the words around it. */
function eachSurrounding(wording: Wording, visit: (key: number, from: number, to: number) => void): void {
  const hashes = wording.words.map(({ text }) => {
    let hash = 1;
    for (let at = 0; at < text.length; at += 1) hash = mixed(hash, text.charCodeAt(at));
    return hash;
  });
  const before = [1];
  const after = [2];
  hashes.forEach((hash, index) => {
    before.push(mixed(before[index] as number, hash));
    after.push(mixed(after[index] as number, hashes[hashes.length - 1 - index] as number));
  });
  eachSpan(wording, (from, to) => {
    const left = before[from] as number;
    const right = after[hashes.length - to] as number;
    visit((left >>> 12) * 2 ** 32 + (mixed(mixed(left, 3), right) >>> 0), from, to);
  });
}

/** Rare words count as values only if at least this many token sequences are equal except for them. */
const wordingsMin = 6;
/** A word is rare if its frequency is below this fraction of the median word's in its line. */
const rareShare = 1 / 4;

/**
 * Finds values where several words of a line vary together, so that no two lines differ in one place only.
 * Returns all rare values of each wording that has any, from left to right.
 */
function rareValuesOf(wordings: readonly Wording[]): Map<Wording, WordSpan[]> {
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
