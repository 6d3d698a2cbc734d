import { ContentError } from './content-error.js';
import { gunzip } from './gzip.js';
import { unzstd } from '../zstd/stream.js';

export type Compression = 'gzip' | 'zstd' | 'xz' | 'bzip2' | 'lz4' | 'zip';

const signatures: ReadonlyArray<readonly [Compression, Buffer]> = [
  ['gzip', Buffer.from('1f8b08', 'hex')],
  ['zstd', Buffer.from('28b52ffd', 'hex')],
  // pzstd begins its output with a skippable frame.
  ['zstd', Buffer.from('502a4d18', 'hex')],
  ['xz', Buffer.from('fd377a585a00', 'hex')],
  ['lz4', Buffer.from('04224d18', 'hex')],
  ['zip', Buffer.from('504b0304', 'hex')],
  // The signature includes the magic of the first block, because a line of text may begin with "BZh".
  ...[1, 2, 3, 4, 5, 6, 7, 8, 9].map((level) => ['bzip2', Buffer.from(`BZh${level}1AY&SY`)] as const),
];

/** This many bytes from the start of a file identify its compression and its byte order mark. */
export const headBytes = 10;

/** A logrotate pattern that matches its own archives compresses them again. The limit stops an archive that contains itself. */
const nestingMax = 8;

/** The compression of a file that begins with `head`; undefined when it has none. */
export function compressionOf(head: Buffer): Compression | undefined {
  return signatures.find(([, magic]) => magic.equals(head.subarray(0, magic.length)))?.[0];
}

export function isSupported(compression: Compression): boolean {
  return compression === 'gzip' || compression === 'zstd';
}

/**
 * The content of an input: decompressed if it begins like gzip or zstd, otherwise unchanged. Memory is bounded whatever the
 * compression ratio. A chunk, given or returned, is valid until the next one is asked for.
 *
 * @throws ContentError after the content that could be read
 */
export async function* decompressed(chunks: AsyncIterable<Buffer>, nesting = 0): AsyncGenerator<Buffer> {
  const iterator = chunks[Symbol.asyncIterator]();
  try {
    const head = await readHead(iterator);
    const whole = prepend(head, iterator);
    const compression = compressionOf(head);
    if (compression === undefined) yield* whole;
    else if (!isSupported(compression))
      throw new ContentError(
        'FORMAT_UNSUPPORTED',
        `is compressed with ${compression}; only gzip and zstd are supported`,
      );
    else if (nesting === nestingMax)
      throw new ContentError('FORMAT_UNSUPPORTED', `is compressed more than ${nestingMax} times over`);
    else
      yield* decompressed(
        compression === 'gzip' ? gunzip(whole) : unzstd(whole, (...problem) => new ContentError(...problem)),
        nesting + 1,
      );
  } finally {
    await iterator.return?.();
  }
}

/** Waits for more only while the bytes could become a signature, so that a short first line in a pipe is not held up. */
async function readHead(iterator: AsyncIterator<Buffer>): Promise<Buffer> {
  let head = Buffer.alloc(0);
  const mayBecome = (magic: Buffer): boolean =>
    head.length < magic.length && head.equals(magic.subarray(0, head.length));
  while (signatures.some(([, magic]) => mayBecome(magic))) {
    const next = await iterator.next();
    if (next.done === true) break;
    head = Buffer.concat([head, next.value]);
  }
  return head;
}

async function* prepend(head: Buffer, rest: AsyncIterator<Buffer>): AsyncGenerator<Buffer> {
  if (head.length > 0) yield head;
  for (let next = await rest.next(); next.done !== true; next = await rest.next()) yield next.value;
}
