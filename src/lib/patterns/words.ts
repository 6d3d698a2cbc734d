/** The words of a shape that say what kind of line it is. The others stay in its text, and are shown while they do not vary. */
import { mark } from './mask.js';
import { messageKeys } from './message-keys.js';

export interface Word {
  readonly text: string;
  /** The word's offset in the shape. */
  readonly start: number;
  /** The outermost quote or bracket around the word and its offset, or '' and -1 if there is none. */
  readonly opener: string;
  readonly openedAt: number;
}

/** The token sequence of a shape: its significant words, and the gaps between them that hold variables. */
export interface Wording {
  readonly shape: string;
  readonly words: Word[];
  /** Whether there is a variable in the gap before each word, and in the gap after the last. */
  readonly varies: boolean[];
}

const wordsMax = 96;

const setOf = (words: string): ReadonlySet<string> => new Set(words.split(' '));

/** The values of these keys distinguish kinds of lines. */
const distinguishingKeys = setOf('level lvl severity error err exception action op operation');
const constants = setOf(
  'true false null nil none undefined nan utc gmt am pm monday tuesday wednesday thursday friday saturday sunday ' +
    'january february march april june july august september october november december',
);
const units = setOf(
  'ns us µs ms s sec secs second seconds m min mins minute minutes h hour hours day days b byte bytes kb mb gb tb kib mib gib tib',
);

const tokens = /\0|[\w/.\-@+%$#~*\\\u0080-\uffff]+|["'()[\]]/g;
const pathRest = /[\w/.\-@+%$#~*\\\u0080-\uffff:=?&]*/y;
/** Matches a path, an email address, or the name of a host or a file. */
const name = /[/@]|\\.*\\|\w\.[a-z]+$/;
const closers: Readonly<Record<string, string>> = { '"': '"', "'": "'", '(': ')', '[': ']' };
const messageField = /(?:^|[ {,])"?(?:msg|message|_msg|event)(?:=|":)/;
/** Matches a key of logfmt or JSON with its value, which is quoted or bare. */
const fields = /(?:(?<![\w.@-])([\w.@-]+)=|"([\w.@ -]+)": ?)("(?:[^"\\]|\\.)*"|[^\s"{[,}]*)/g;

export function wordingOf(shape: string): Wording {
  const words: Word[] = [];
  const varies = [false];
  const text = withoutValues(shape);
  let opener = '';
  let openedAt = -1;
  let closedAt = -1;
  tokens.lastIndex = 0;
  for (let match = tokens.exec(text); match !== null; match = tokens.exec(text)) {
    const start = match.index;
    let [token] = match;
    if (start > closedAt) [opener, openedAt] = ['', -1];
    if (token.length === 1 && `"'()[]`.includes(token)) {
      const closer = closers[token];
      const isApostrophe = token === "'" && /\w/.test(text[start - 1] ?? '');
      if (opener !== '' || closer === undefined || isApostrophe) continue;
      closedAt = text.indexOf(closer, start + 1);
      if (closedAt >= 0) [opener, openedAt] = [token, start];
      continue;
    }
    if (token.includes('/')) {
      pathRest.lastIndex = tokens.lastIndex;
      pathRest.test(text);
      tokens.lastIndex = pathRest.lastIndex;
    }
    token = token.replace(/[.\\]+$/, '');
    if (token !== mark && !/[a-zA-Z\u0080-\uffff]/.test(token)) continue;
    if (words.length === wordsMax || isVariable(token, text, start)) varies[words.length] = true;
    else {
      words.push({ text: token, start, opener, openedAt });
      varies.push(false);
    }
  }
  return { shape, words, varies };
}

function isVariable(token: string, text: string, start: number): boolean {
  if (token === mark || name.test(token)) return true;
  const lower = token.toLowerCase();
  if (constants.has(lower) || (units.has(lower) && text[start - 2] === mark)) return true;
  const end = start + token.length;
  // This is the scheme of a URL, or else may be a part of a hardware or IPv6 address.
  if (text.startsWith('://', end)) return true;
  if (!/^([a-f]{2}){1,2}$/.test(lower)) return false;
  const before = text.slice(Math.max(0, start - 4), start);
  const after = text.slice(end, end + 5);
  return /(\0|\b[a-f]{2}):$/i.test(before) || /^::?(\0|[a-f]{2}\b)/i.test(after);
}

/** Masks the text that its position identifies as a value. The length is preserved, so that offsets stay valid. */
function withoutValues(shape: string): string {
  if (messageField.test(shape)) {
    return shape.replaceAll(fields, (field, bare: string | undefined, quoted: string | undefined, value: string) => {
      const key = (bare ?? quoted ?? '').toLowerCase().replace(/^.*[.@]/, '');
      if (messageKeys.includes(key) || distinguishingKeys.has(key)) return field;
      return field.slice(0, field.length - value.length) + mark.repeat(value.length);
    });
  }
  if (!shape.includes(` "${mark}`)) return shape;
  // Quoted text that begins with a value, such as a browser's name and version, is one value.
  return shape.replaceAll(/"[^"]*"/g, (quoted, at: number) =>
    quoted[1] === mark && shape[at - 1] === ' ' && shape[at - 2] !== ':' ? mark.repeat(quoted.length) : quoted,
  );
}

/** Whether `key` names the field that holds a line's message. */
export const isMessageKey = (key: string): boolean => messageKeys.includes(key.toLowerCase());
