/** The labels of a stream as Loki's protobuf senders write them: `{app="web", "service.name"="shop"}`. */

export type StreamLabel = readonly [name: string, value: string];

/** This limit is above the size that a record's labels may have, and bounds the stack use of the regular expressions. */
const charactersMax = 1024 * 1024;
const quoted = String.raw`"[^"\\]*(?:\\[^][^"\\]*)*"`;
/** Names are taken more freely than Loki takes them: senders put dots and dashes into them. */
const pair = new RegExp(String.raw`\s*(${quoted}|[^\s"=,{}]+)\s*=\s*(${quoted}|\x60[^\x60]*\x60)\s*(?:,|(?=\}))`, 'y');
const escape = /\\(?:x([0-9a-fA-F]{2})|([0-3][0-7]{2})|u([0-9a-fA-F]{4})|U([0-9a-fA-F]{8})|([abfnrtv\\"']))/g;
const controls: Readonly<Record<string, string>> = { a: '\x07', b: '\b', f: '\f', n: '\n', r: '\r', t: '\t', v: '\v' };

/** Returns undefined if the text is not a list of labels. */
export function parseSelector(text: string): StreamLabel[] | undefined {
  const trimmed = text.trim();
  if (trimmed === '') return [];
  if (!trimmed.startsWith('{') || trimmed.length > charactersMax) return undefined;
  const labels: StreamLabel[] = [];
  let position = 1;
  pair.lastIndex = position;
  for (let match = pair.exec(trimmed); match !== null; match = pair.exec(trimmed)) {
    const [, name = '', value = ''] = match;
    labels.push([name.startsWith('"') ? unquote(name) : name, unquote(value)]);
    position = pair.lastIndex;
  }
  return trimmed.slice(position).trim() === '}' ? labels : undefined;
}

/** Unquotes a Go string literal. A backslash that begins no escape stays, since some senders escape nothing but quotes. */
function unquote(literal: string): string {
  const text = literal.slice(1, -1);
  if (literal.startsWith('`') || !text.includes('\\')) return text;
  // \x and octal escapes stand for bytes, several of which may be one character; so this works on bytes.
  const asBytes = (characters: string): string => Buffer.from(characters).toString('latin1');
  const bytes = asBytes(text).replace(escape, (whole, ...groups: (string | undefined)[]) => {
    const [hex, octal, short, long, letter] = groups;
    if (letter !== undefined) return controls[letter] ?? letter;
    if (hex !== undefined) return String.fromCharCode(Number.parseInt(hex, 16));
    if (octal !== undefined) return String.fromCharCode(Number.parseInt(octal, 8));
    const codePoint = Number.parseInt(short ?? long ?? '', 16);
    return codePoint > 0x10ffff ? whole : asBytes(String.fromCodePoint(codePoint));
  });
  return Buffer.from(bytes, 'latin1').toString();
}
