/** What the search box offers for the word at the caret. */

export interface Word {
  /** The field whose value is being typed. It is undefined while a name is. */
  readonly name: string | undefined;
  readonly typed: string;
  /** A completion replaces the text between these. */
  readonly start: number;
  readonly end: number;
}

export interface Completion {
  readonly label: string;
  readonly kind: 'field' | 'value' | 'history';
  /** The whole text of the box once it is chosen. */
  readonly text: string;
  readonly caret: number;
}

const shownMax = 8;
const lengthMax = 2000;
const lastWord = /(?<=(?:^|[\s(])-?)([a-z_@][\w.@-]*)(?:(?::|!?=|[<>]=?)("[^"]*|[^\s"()]*))?$/i;

/** There is no word in a phrase, or in what looks like LogQL. */
export function wordAt(text: string, caret: number): Word | undefined {
  const match = text.length > lengthMax ? null : lastWord.exec(text.slice(0, caret));
  if (match === null || /["{|]/.test(text.slice(0, match.index).replace(/"(?:[^"\\]|\\.)*"/g, ''))) return undefined;
  const [, name = '', value] = match;
  const rest = value === undefined ? /^[\w.]*[:=]?/ : value.startsWith('"') ? /^[^"]*" ?/ : /^[^\s()]* ?/;
  const end = caret + (rest.exec(text.slice(caret))?.[0].length ?? 0);
  if (value === undefined) return { name: undefined, typed: name, start: match.index, end };
  return { name, typed: value.replace(/^"/, ''), start: caret - value.length, end };
}

/** Those that begin with the typed text come before those that only contain it. */
export function completionsOf(text: string, word: Word, candidates: readonly string[]): Completion[] {
  const isName = word.name === undefined;
  const typed = (isName ? word.typed.replace(/\W/g, '_') : word.typed).toLowerCase();
  const placeIn = (candidate: string): number => Math.sign(candidate.toLowerCase().indexOf(typed));
  return [...new Set(candidates)]
    .filter((candidate) => candidate.length <= lengthMax && placeIn(candidate) >= 0)
    .sort((a, b) => placeIn(a) - placeIn(b))
    .slice(0, shownMax)
    .map((label) => {
      // Without quotes, `10.0.0.0/8` would be a range of addresses.
      const value = /^(?!(?:\d+\.){3}\d+[/-])\w[\w./@-]*$/.test(label) ? label : JSON.stringify(label);
      const before = text.slice(0, word.start) + (isName ? `${label}:` : `${value} `);
      return { label, kind: isName ? 'field' : 'value', text: before + text.slice(word.end), caret: before.length };
    });
}

export function recalled(text: string, history: readonly string[]): Completion[] {
  return history
    .filter((past) => past !== text.trim() && past.toLowerCase().includes(text.toLowerCase()))
    .slice(0, text === '' ? shownMax : 3)
    .map((past) => ({ label: past, kind: 'history', text: past, caret: past.length }));
}
