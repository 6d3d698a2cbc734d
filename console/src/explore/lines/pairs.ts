/** Reads the fields of a JSON or logfmt line. It keeps what `JSON.parse` loses: digits, order, and repeated keys. */

export interface Pair {
  /** Nested keys are joined by dots. */
  readonly key: string;
  /** The value as it stands in the line, with its quotes. */
  readonly written: string;
}

/** A longer line is shown as it is, so that no record can keep the page busy. */
export const parsedLengthMax = 64 * 1024;
/** Each key below a long one repeats it, so the names of one line could have hundreds of megabytes. */
export const nameLengthMax = 256;

/** The closing quote is optional, because a pattern that can fail would be tried again at each escaped quote. */
const jsonToken = /"(?:[^"\\]|\\.)*"?|[{}[\],:]|[^ \t\r\n{}[\],:"]+/gs;

/** Answers undefined unless the text is an object or an array of JSON. */
export function jsonTokensOf(text: string): RegExpExecArray[] | undefined {
  if (text.length > parsedLengthMax || !/^\s*[{[]/.test(text)) return undefined;
  const tokens = [...text.matchAll(jsonToken)];
  try {
    // The node also takes the numbers that Python writes.
    JSON.parse(tokens.map(([token]) => (/^(NaN|-?Infinity)$/.test(token) ? '0' : token)).join(' '));
    return tokens;
  } catch {
    return undefined;
  }
}

export const depthChangeOf = (token: string): number => ('{['.includes(token) ? 1 : '}]'.includes(token) ? -1 : 0);

/** An array, an empty object and an object below a very long name are one value each. */
export function jsonPairsOf(line: string): Pair[] | undefined {
  const tokens = jsonTokensOf(line);
  if (tokens?.[0]?.[0] !== '{') return undefined;
  const pairs: Pair[] = [];
  let at = 0;
  const next = (): RegExpExecArray => tokens[at++] as RegExpExecArray;
  const readObject = (prefix: string): void => {
    // Each member follows the opening brace or a comma.
    while (next()[0] !== '}' && tokens[at]?.[0] !== '}') {
      const key = prefix + (JSON.parse(next()[0]) as string);
      next();
      if (tokens[at]?.[0] === '{' && tokens[at + 1]?.[0] !== '}' && key.length < nameLengthMax) {
        readObject(`${key}.`);
        continue;
      }
      const first = next();
      let last = first;
      for (let depth = depthChangeOf(first[0]); depth > 0; depth += depthChangeOf(last[0])) last = next();
      pairs.push({ key, written: line.slice(first.index, last.index + last[0].length) });
    }
  };
  readObject('');
  return pairs;
}

/** A quoted value of another key is matched as a whole, so nothing in it counts as a key. */
export const logfmtPair = /(?<=^|\s)([\p{L}_@][\p{L}\p{M}\p{N}_./-]*)=("(?:[^"\\]|\\.)*"|[^\s"]*)(?=\s|$)/gu;

/** Also finds the pairs within a sentence. */
export const logfmtPairsOf = (line: string): Pair[] =>
  Array.from(line.matchAll(logfmtPair), ([, key = '', written = '']) => ({ key, written }));

/** Whether the line has pairs and nothing else. */
export const isLogfmt = (line: string): boolean =>
  line.length <= parsedLengthMax && line.includes('=') && line.replace(logfmtPair, '').trim() === '';

/** Takes away quotes and escapes as the node does: an unknown escape stays. */
export const unquoted = (written: string): string =>
  written.startsWith('"')
    ? written
        .slice(1, -1)
        .replace(/\\(?:u[\da-fA-F]{4}|["'\\/bfnrt])/g, (escape) =>
          escape === "\\'" ? "'" : (JSON.parse(`"${escape}"`) as string),
        )
    : written;

/** An empty array is no value for `field()`, so it does not count. */
export const isArray = (text: string): boolean => text.startsWith('[') && (jsonTokensOf(text)?.length ?? 0) > 2;

/** Answers the values by which `field()` finds an array: its distinct items, or its text if it has objects or no items. */
export function itemsOf(text: string): string[] {
  const tokens = text.startsWith('[') ? (jsonTokensOf(text) ?? []).map(([token]) => token) : [];
  const items = new Set<string>();
  let objects = 0;
  for (const token of tokens) {
    if (token === '{' || token === '}') objects += depthChangeOf(token);
    else if (objects === 0 && !['[', ']', ',', 'null', '""'].includes(token)) items.add(unquoted(token));
  }
  return items.size === 0 || tokens.includes('{') ? [...items, text] : [...items];
}
