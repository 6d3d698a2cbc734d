/** Splits a Go template into text and the words of its actions. */
import { namedEscapes } from '../../logql/words.js';

export interface TemplateToken {
  /** `open` and `close` are the braces of an action. `stop` follows the last token. */
  readonly kind: 'text' | 'open' | 'close' | 'string' | 'number' | 'field' | 'variable' | 'name' | 'sign' | 'stop';
  /** The token as it is written, or the unquoted value if it is a string. */
  readonly text: string;
  /** The offset in the template. */
  readonly offset: number;
  readonly followsSpace: boolean;
}

export type Refuse = (offset: number, problem: string) => Error;

const words = [
  ['close', /\s+-\}\}\s*|\s*\}\}/y],
  ['string', /\s*(?:"(?:[^"\\\n]|\\.)*"|`[^`]*`)/y],
  ['number', /\s*[+-]?(?:0x[\da-f]+|(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?)(?![\w.])/iy],
  ['field', /\s*\.(?:[a-zA-Z_]\w*)?/y],
  ['variable', /\s*\$\w*/y],
  ['name', /\s*[a-zA-Z_]\w*/y],
  ['sign', /\s*(?::=|[=|(),])/y],
] as const;
const opening = /\{\{(-\s)?(\/\*)?/y;

export function tokensOf(template: string, refuse: Refuse): TemplateToken[] {
  const tokens: TemplateToken[] = [];
  const add = (kind: TemplateToken['kind'], text: string, offset: number, followsSpace = false): number =>
    tokens.push({ kind, text, offset, followsSpace });
  const matchAt = (form: RegExp, at: number): RegExpExecArray | null => {
    form.lastIndex = at;
    return form.exec(template);
  };

  /** Returns the offset at which the action ends. */
  function readAction(open: number, start: number): number {
    add('open', '{{', open);
    for (let at = start; ;) {
      const [kind, form] = words.find((word) => matchAt(word[1], at) !== null) ?? [];
      const rest = form === undefined ? template.slice(at) : (matchAt(form, at)?.[0] ?? '');
      const word = rest.trimStart();
      const offset = at + rest.length - word.length;
      if (kind === undefined)
        throw word === '' ? refuse(open, 'has a {{ without }}.') : refuse(offset, `has an unexpected ${[...word][0]}.`);
      const text = kind === 'string' ? unquote(word, () => refuse(offset, 'has an invalid escape in a string.')) : word;
      add(kind, kind === 'close' ? '}}' : text, offset, offset > at);
      at += rest.length;
      if (kind === 'close') return at;
    }
  }

  for (let at = 0; at < template.length;) {
    const open = template.indexOf('{{', at);
    const [marker = '', trims, comment] = open < 0 ? [] : (matchAt(opening, open) ?? []);
    const text = template.slice(at, open < 0 ? undefined : open);
    if (text !== '') add('text', trims === undefined ? text : text.trimEnd(), at);
    if (open < 0) break;
    if (comment === undefined) at = readAction(open, open + marker.length);
    else {
      const end = template.indexOf('*/', open + marker.length);
      const close = end < 0 ? null : matchAt(words[0][1], end + 2);
      if (close === null) throw refuse(open, 'has a comment that does not end with */}}.');
      at = end + 2 + close[0].length;
    }
  }
  add('stop', 'end of the text', template.length);
  return tokens;
}

function unquote(quoted: string, invalid: () => Error): string {
  const body = quoted.slice(1, -1);
  if (quoted.startsWith('`')) return body;
  // Hexadecimal and octal escapes are bytes, and a run of them is UTF-8.
  const escape = /((?:\\x[\da-fA-F]{2}|\\[0-3][0-7]{2})+)|\\(u[\da-fA-F]{4}|U[\da-fA-F]{8})|\\(.)/g;
  const byteOf = (digits: string): number => Number(digits.startsWith('x') ? `0${digits}` : `0o${digits}`);
  return body.replaceAll(escape, (_, bytes?: string, point?: string, letter?: string) => {
    if (bytes !== undefined) return Buffer.from(bytes.split('\\').slice(1).map(byteOf)).toString();
    const code = Number.parseInt(point?.slice(1) ?? '', 16);
    const text =
      code < 0xd800 || (code > 0xdfff && code <= 0x10ffff)
        ? String.fromCodePoint(code)
        : namedEscapes.get(letter ?? '');
    if (text === undefined) throw invalid();
    return text;
  });
}
