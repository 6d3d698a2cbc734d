/** Text that somebody else wrote: a record, a label, a name, an error that quotes one. */
import type { ComponentChild, JSX } from 'preact';

/** Controls, and characters that are invisible or reorder the text. Not the joiners, which emoji and some scripts need. */
// oxlint-disable-next-line no-control-regex
const hidden = /([\0-\x08\x0b-\x1f\x7f-\x9f\u061c\u200b\u200e\u200f\u2028-\u202e\u2060-\u2069\ufeff]+)/;
/** Each run is an element. Past this many, the escapes are no longer set apart. */
const runsMax = 500;

function escapeOf(character: string): string {
  const code = character.charCodeAt(0);
  if (character === '\r') return '\\r';
  return code < 0x100 ? `\\x${code.toString(16).padStart(2, '0')}` : `\\u${code.toString(16).padStart(4, '0')}`;
}

const escapesOf = (run: string): string => Array.from(run, escapeOf).join('');

/** For where only a string goes, such as a `title` or an `<option>`. */
export function visible(text: string, lengthMax = 500): string {
  const parts = cutAt(text, lengthMax).split(hidden);
  return (
    parts.map((part, at) => (at % 2 === 0 ? part : escapesOf(part))).join('') + (text.length > lengthMax ? '…' : '')
  );
}

/** Not between the halves of a surrogate pair. */
function cutAt(text: string, lengthMax: number): string {
  return text.length <= lengthMax ? text : text.slice(0, lengthMax).replace(/[\ud800-\udbff]$/, '');
}

export interface TextProps {
  readonly value: string;
  /** Longer text is cut, and ends with `…`. */
  readonly max?: number;
  /** Its matches are highlighted. It has one group, around all of it. */
  readonly mark?: RegExp | undefined;
}

/** Shows hidden characters as escapes, and keeps right-to-left text from reordering what is around it. */
export function Text({ value, max = 2000, mark }: TextProps): JSX.Element {
  const children = cutAt(value, max)
    .split(hidden)
    .flatMap((part, at): ComponentChild[] => {
      if (at % 2 === 1) return [at > 2 * runsMax ? escapesOf(part) : <span class="escape">{escapesOf(part)}</span>];
      if (mark === undefined) return [part];
      return part
        .split(mark)
        .map((piece, index) => (index % 2 === 1 && index < 2 * runsMax ? <mark>{piece}</mark> : piece));
    });
  return (
    <bdi class="text" dir="ltr">
      {children}
      {value.length > max && <span class="faint">…</span>}
    </bdi>
  );
}
