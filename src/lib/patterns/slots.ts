/** Decides whether the words in which otherwise equal lines differ are values, or make them different kinds of lines. */
import { isMessageKey, type Word, type Wording } from './words.js';

/** The words of a wording from `from` up to, but without, `to`. Without a word it is a variable between two words. */
export interface WordSpan {
  readonly wording: Wording;
  readonly from: number;
  readonly to: number;
}

/** Levels, HTTP methods and outcomes are never values, because users want to see them as separate patterns. */
const anchor =
  /^(?:trace|debug|info|notice|warn|warning|error|err|fatal|critical|crit|panic|severe|not|no|ok|success|failure|up|down|on|off|start|stop|begin|end)$/i;
const method = /^(?:GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS)$/;
const verb = /^[a-z]{3,}(?:ed|ing)$/i;
/** A name usually follows these. */
const naming = /^(?:user|username|account|host|node|server|table|topic|queue|group|file|name|named|for|from|by|as)$/i;
const capitalised = /^[A-Z][a-z]+$/;

/** This many different words in one place are values, whatever they look like. */
const many = 12;
/** If the first word varies in this many kinds of lines, it is a field of their header, such as the host. */
const headerKinds = 5;

/** Calls `visit` for each span that might be a value: words, quotes, brackets, runs of capitalised words, and variables. */
export function eachSpan({ words, varies }: Wording, visit: (from: number, to: number) => void): void {
  for (let from = 0; from <= words.length; from += 1) {
    if (varies[from] === true) visit(from, from);
    const word = words[from];
    if (word === undefined) return;
    visit(from, from + 1);
    const belongs = (other: Word | undefined): boolean =>
      other?.openedAt === word.openedAt && (word.opener !== '' || capitalised.test(other.text));
    if (!belongs(word) || belongs(words[from - 1])) continue;
    let to = from + 1;
    while (belongs(words[to])) to += 1;
    if (to > from + 1) visit(from, to);
  }
}

/**
 * Returns the values among spans that have the same words before and after them.
 *
 * @param kindsWithHead in how many kinds of lines the first word varies
 */
export function valuesAmong(spans: readonly WordSpan[], kindsWithHead: number): WordSpan[] {
  const worded = spans.filter((span) => span.to > span.from && mayBeValue(span));
  const plain = worded.filter((span) => !wordsOf(span).every(({ text }) => verb.test(text)));
  const hasVariable = spans.some(({ from, to }) => from === to);
  const candidates = plain.length >= many ? worded : plain;
  const values = candidates.filter((span) => {
    if (hasVariable && standsForVariable(span)) return true;
    const isInHeader = span.from === 0 && kindsWithHead >= headerKinds && wordsAfter(span) >= 2;
    return candidates.length >= (isInHeader ? 2 : valuesNeeded(span));
  });
  return values.length > 1 || hasVariable ? values : [];
}

const wordsOf = ({ wording, from, to }: WordSpan): Word[] => wording.words.slice(from, to);
const wordsAfter = ({ wording, to }: WordSpan): number => wording.words.length - to;
const contextOf = (span: WordSpan): number => span.from + wordsAfter(span);

/** The text between the span and the word before it. */
function gapBefore({ wording: { shape, words }, from }: WordSpan): string {
  const before = words[from - 1];
  return shape.slice(before === undefined ? 0 : before.start + before.text.length, words[from]?.start);
}

export function mayBeValue(span: WordSpan): boolean {
  const { shape, words } = span.wording;
  const last = words[span.to - 1] as Word;
  const isKey = /^(?:=|":)/.test(shape.slice(last.start + last.text.length, last.start + last.text.length + 2));
  const isMessage = isMessageKey(words[span.from - 1]?.text ?? '') && /[=:] ?"?$/.test(gapBefore(span));
  if (isKey || contextOf(span) === 0 || (isMessage && enclosureOf(span) !== '')) return false;
  return !wordsOf(span).some(({ text }) => anchor.test(text) || method.test(text));
}

/** Returns the quote or bracket that encloses exactly this span, or ''. */
function enclosureOf({ wording: { words }, from, to }: WordSpan): string {
  const { opener, openedAt } = words[from] as Word;
  return words[from - 1]?.openedAt === openedAt || words[to]?.openedAt === openedAt ? '' : opener;
}

/** Whether the span may be what another line has a variable for. Beside a variable of its own, it may as well be one more word. */
function standsForVariable(span: WordSpan): boolean {
  const { varies } = span.wording;
  if (enclosureOf(span) !== '') return contextOf(span) >= Math.max(2, span.to - span.from);
  if (varies[span.from] !== true && varies[span.to] !== true) return contextOf(span) >= 2 && valuesNeeded(span) < many;
  return (span.from === 0 && wordsAfter(span) >= 2) || valuesNeeded(span) === 2;
}

/** Returns how many different spans must occur in this position for it to count as a value. */
function valuesNeeded(span: WordSpan): number {
  const gap = gapBefore(span);
  const context = contextOf(span);
  const enclosure = enclosureOf(span);
  if (enclosure === '[' && wordsAfter(span) >= 3) return 2;
  if (enclosure !== '' && context > span.to - span.from) return enclosure === '(' || enclosure === '[' ? 3 : 2;
  if (context < 2) return many;
  if (gap === ' ' && context >= 3 && naming.test(span.wording.words[span.from - 1]?.text ?? '')) return 2;
  const isInPhrase = span.from > 0 && (gap === ' ' || gap.endsWith('='));
  // The first word after a header is most often the message itself.
  return (isInPhrase && context >= 3) || wordsAfter(span) >= 3 ? 4 : many;
}
