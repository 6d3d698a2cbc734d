/** The template of a group, which every one of its lines matches. */
import type { WordingGroup } from './grouping.js';
import { mark } from './mask.js';

/** Stands for any text, also none. */
const optionalMark = '\u0001';
const wordCharacter = /[\w\u0080-\uffff]/;

/** Returns the template, with marks in place of its variables. */
export function templateOf(group: WordingGroup): string {
  const { words } = group[0];
  let template = '';
  for (let index = 0; index <= words.length; index += 1) {
    const gaps = group.map((wording) => {
      const before = wording.words[index - 1];
      return wording.shape.slice(
        before === undefined ? 0 : before.start + before.text.length,
        wording.words[index]?.start,
      );
    });
    template += covering(gaps) + (words[index]?.text ?? '');
  }
  return template;
}

/** Returns the common prefix and suffix of the texts, with a mark between. Quotes that all of them have are kept. */
function covering(texts: readonly string[]): string {
  const first = texts[0] ?? '';
  if (texts.every((text) => text === first)) return first;
  const parts = texts.map((text) => text.split('"'));
  const quoted = parts[0] ?? [];
  if (quoted.length > 1 && parts.every(({ length }) => length === quoted.length)) {
    const byParts = quoted.map((_, index) => covering(parts.map((each) => each[index] as string))).join('"');
    if (!byParts.includes(optionalMark)) return byParts;
  }
  const shortest = texts.reduce((least, { length }) => Math.min(least, length), Infinity);
  let head = 0;
  while (head < shortest && texts.every((text) => text[head] === first[head])) head += 1;
  while (head > 0 && wordCharacter.test(first[head - 1] as string)) head -= 1;
  let tail = 0;
  while (head + tail < shortest && texts.every((text) => text.at(-1 - tail) === first.at(-1 - tail))) tail += 1;
  while (tail > 0 && wordCharacter.test(first.at(-tail) as string)) tail -= 1;
  const before = first.slice(0, head);
  const after = first.slice(first.length - tail);
  if (before.endsWith(mark) || after.startsWith(mark)) return before + after;
  return before + (head + tail < shortest ? mark : optionalMark) + after;
}

/**
 * Converts a template to the syntax of LogQL's pattern filter.
 *
 * @param needsByte whether `<_>` must match at least one byte, as in Loki
 */
export function patternOf(template: string, needsByte: boolean): string {
  // The syntax has no way to write `<name>` as text.
  const parts = template.replaceAll(/<(?=[a-zA-Z_]\w*>)/g, mark).split(optionalMark);
  for (let index = 1; needsByte && index < parts.length; index += 1) {
    const before = parts[index - 1] as string;
    const after = parts[index] as string;
    if (before === '') parts[index] = after.replace(/^./su, '');
    else parts[index - 1] = before.replace(/.$/su, '');
  }
  return parts.join(mark).replaceAll(/\0(?:[ :]*\0)*/g, '<_>');
}
