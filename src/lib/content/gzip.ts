/**
 * Parses gzip members (RFC 1952), and uses zlib only for their deflate data. zlib's own gunzip continues into whatever
 * follows a member, and drops the last valid output if that is not gzip.
 */
import { crc32, createInflateRaw } from 'node:zlib';
import { ContentError } from './content-error.js';

/** Deflate expands about a thousandfold at most, so one step yields 16 MiB at most. */
const stepBytes = 16 * 1024;
const flags = { headerChecksum: 2, extra: 4, name: 8, comment: 16, reserved: 0xe0 };
const deflateMethod = 8;

const truncated = (): ContentError => new ContentError('ARCHIVE_TRUNCATED', 'ends in the middle of its gzip data');
const damaged = (what: string, options?: ErrorOptions): ContentError =>
  new ContentError('ARCHIVE_DAMAGED', `has damaged gzip data: ${what}`, options);
const otherBytes = (): ContentError =>
  new ContentError('ARCHIVE_DAMAGED', 'has extra bytes after the end of its gzip data');

/**
 * The content of all members of a gzip file.
 *
 * @throws ContentError after the content that could be read
 */
export async function* gunzip(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const source = chunks[Symbol.asyncIterator]();
  const input = new Input(source);
  try {
    while ((await input.hasMore()) && input.unread[0] !== 0) {
      await skipHeader(input);
      let checksum = 0;
      let length = 0;
      for await (const part of inflate(input)) {
        checksum = crc32(part, checksum);
        length += part.length;
        yield part;
      }
      const trailer = await input.take(8);
      if (trailer.readUInt32LE(0) !== checksum) throw damaged('incorrect data check');
      if (trailer.readUInt32LE(4) !== length % 2 ** 32) throw damaged('incorrect length check');
    }
    // Zeros are padding.
    for (; await input.hasMore(); input.skip(input.unread.length))
      if (input.unread.some((byte) => byte !== 0)) throw otherBytes();
  } finally {
    await source.return?.();
  }
}

async function skipHeader(input: Input): Promise<void> {
  let checksum = 0;
  const take = async (count: number): Promise<Buffer> => {
    const bytes = await input.take(count);
    checksum = crc32(bytes, checksum);
    return bytes;
  };
  for (const magic of [0x1f, 0x8b]) if ((await take(1))[0] !== magic) throw otherBytes();
  const [method, set = 0] = await take(8);
  if (method !== deflateMethod || set & flags.reserved) throw damaged('unknown method or flags');
  if (set & flags.extra) await take((await take(2)).readUInt16LE());
  for (const text of [flags.name, flags.comment])
    for (let hasEnded = (set & text) === 0; !hasEnded;)
      hasEnded = (await take(input.unread.indexOf(0) + 1 || input.unread.length || 1)).at(-1) === 0;
  if (set & flags.headerChecksum && (await input.take(2)).readUInt16LE() !== (checksum & 0xffff))
    throw damaged('incorrect header check');
}

/**
 * Leaves the input positioned after the deflate data. `pipeline` is avoided because a failing stream drops its buffered
 * output.
 */
async function* inflate(input: Input): AsyncGenerator<Buffer> {
  const inflater = createInflateRaw({ chunkSize: 64 * 1024 });
  const output: Buffer[] = [];
  let failure: Error | undefined;
  let wake = (): void => undefined;
  inflater.on('data', (part: Buffer) => output.push(part));
  inflater.on('error', (error) => (failure = error));
  inflater.on('close', () => wake());
  try {
    // A trailer follows, so zlib shows the end by leaving bytes unused.
    for (let hasEnded = false; !hasEnded;) {
      if (!(await input.hasMore())) throw truncated();
      const step = input.unread.subarray(0, stepBytes);
      const usedBefore = inflater.bytesWritten;
      await new Promise<void>((resolve) => {
        wake = resolve;
        inflater.write(step, () => resolve());
      });
      // Hands what the stream still buffers to the listener above.
      while (inflater.read() !== null);
      yield* output.splice(0);
      if (failure) throw damaged(failure.message, { cause: failure });
      const used = inflater.bytesWritten - usedBefore;
      input.skip(used);
      hasEnded = used < step.length;
    }
  } finally {
    inflater.destroy();
  }
}

class Input {
  /** These bytes are valid until the next chunk is requested. */
  unread: Buffer = Buffer.alloc(0);
  readonly #source: AsyncIterator<Buffer>;

  constructor(source: AsyncIterator<Buffer>) {
    this.#source = source;
  }

  async hasMore(): Promise<boolean> {
    while (this.unread.length === 0) {
      const next = await this.#source.next();
      if (next.done) return false;
      this.unread = next.value;
    }
    return true;
  }

  skip(count: number): void {
    this.unread = this.unread.subarray(count);
  }

  async take(count: number): Promise<Buffer> {
    const bytes = Buffer.alloc(count);
    for (let length = 0; length < count;) {
      if (!(await this.hasMore())) throw truncated();
      const copied = this.unread.copy(bytes, length);
      this.skip(copied);
      length += copied;
    }
    return bytes;
  }
}
