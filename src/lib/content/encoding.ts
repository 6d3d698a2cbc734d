import { ContentError } from './content-error.js';

/** The longest marks come first, because the mark of UTF-32LE begins with that of UTF-16LE. */
const byteOrderMarks: ReadonlyArray<readonly [string, Buffer]> = [
  ['utf-32', Buffer.from('fffe0000', 'hex')],
  ['utf-32', Buffer.from('0000feff', 'hex')],
  ['utf-8', Buffer.from('efbbbf', 'hex')],
  ['utf-16le', Buffer.from('fffe', 'hex')],
  ['utf-16be', Buffer.from('feff', 'hex')],
];

/** The standard name of an encoding, for any of its WHATWG labels and for names like `latin-1` and `utf16le`; undefined when unknown. */
export function encodingNamed(label: string): string | undefined {
  const lower = label.toLowerCase();
  for (const spelling of [lower, lower.replace(/[-_]/g, '').replace(/^utf/, 'utf-'), lower.replace(/^cp932$/, 'sjis')])
    try {
      return new TextDecoder(spelling).encoding;
    } catch {
      // Another spelling may be known.
    }
  return undefined;
}

/** Whether more bytes could make `head` a byte order mark, or a longer one. */
export function mayBecomeMark(head: Buffer): boolean {
  return byteOrderMarks.some(([, mark]) => head.length < mark.length && head.equals(mark.subarray(0, head.length)));
}

/**
 * The encoding of content that begins with `head`, and the bytes before its first line. A byte order mark wins over
 * `declared`. The UTF-8 mark belongs to the first line, because UTF-8 is stored byte for byte.
 *
 * @throws ContentError FORMAT_UNSUPPORTED
 */
export function textEncodingOf(head: Buffer, declared = 'utf-8'): { name: string; markBytes: number } {
  const found = markOf(head);
  if (!found) return { name: declared, markBytes: 0 };
  const [name, mark] = found;
  if (name === 'utf-32') throw new ContentError('FORMAT_UNSUPPORTED', 'is in UTF-32, which is not supported');
  return { name, markBytes: name === 'utf-8' ? 0 : mark.length };
}

/** Whether content that begins with `head` is in UTF-16LE, where a character may end in a NUL. */
export function isUtf16le(head: Buffer, declared: string | undefined): boolean {
  return (markOf(head)?.[0] ?? declared) === 'utf-16le';
}

function markOf(head: Buffer): readonly [string, Buffer] | undefined {
  return byteOrderMarks.find(([, mark]) => mark.equals(head.subarray(0, mark.length)));
}

export function lineFeedOf(encoding: string): Buffer {
  return Buffer.from(encoding === 'utf-16le' ? [10, 0] : encoding === 'utf-16be' ? [0, 10] : [10]);
}

/** Converts lines to UTF-8, each by itself, so that reading can resume at any line. */
export class LineDecoder {
  #decoder: InstanceType<typeof TextDecoder>;

  constructor(encoding: string) {
    this.#decoder = strictDecoder(encoding);
  }

  /**
   * @param isWhole false for the beginning of a line, which may end inside a character
   * @returns undefined when the bytes are not valid in the encoding
   */
  toUtf8(bytes: Buffer, isWhole: boolean): Buffer | undefined {
    try {
      // Without `stream`, some versions of Node.js decode windows-1252 as ISO 8859-1 and lose the euro sign.
      const text = this.#decoder.decode(bytes, { stream: true });
      if (isWhole) return Buffer.from(text + this.#decoder.decode());
      this.#decoder = strictDecoder(this.#decoder.encoding);
      return Buffer.from(text);
    } catch {
      this.#decoder = strictDecoder(this.#decoder.encoding);
      return undefined;
    }
  }
}

function strictDecoder(encoding: string): InstanceType<typeof TextDecoder> {
  return new TextDecoder(encoding, { fatal: true, ignoreBOM: true });
}

/** Converts lines to UTF-8 with U+FFFD for invalid bytes. A character may span two pieces of a line. */
export class LenientDecoder {
  readonly #decoder: InstanceType<typeof TextDecoder>;

  /** @param before the bytes before the first piece, which may end with the beginning of its first character */
  constructor(encoding: string, before: Buffer) {
    this.#decoder = new TextDecoder(encoding, { ignoreBOM: true });
    const lineStart = lineFeedOf(encoding).length === 2 ? -2 : before.lastIndexOf(10) + 1;
    this.#decoder.decode(before.subarray(lineStart), { stream: true });
  }

  /** @param goesOn whether the line may continue, so that half a character at its end waits for the next piece */
  decode(bytes: Buffer, goesOn: boolean): string {
    const text = this.#decoder.decode(bytes, { stream: true });
    return goesOn ? text : text + this.#decoder.decode();
  }
}
