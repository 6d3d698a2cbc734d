import { createGunzip } from 'node:zlib';
import { ContentError } from './content-error.js';

/** Deflate expands about a thousandfold at most, so one step yields 16 MiB at most. */
const stepBytes = 16 * 1024;

/**
 * The content of all members of a gzip file. Not a `pipeline`: a stream that fails drops the output that it has buffered.
 *
 * @throws ContentError after the content that could be read
 */
export async function* gunzip(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const inflater = createGunzip({ chunkSize: 64 * 1024 });
  const output: Buffer[] = [];
  let failure: NodeJS.ErrnoException | undefined;
  let wake = (): void => undefined;
  inflater.on('data', (part: Buffer) => output.push(part));
  inflater.on('error', (error) => (failure = error));
  inflater.on('close', () => wake());

  async function* outputOf(action: () => void): AsyncGenerator<Buffer> {
    if (!inflater.closed)
      await new Promise<void>((resolve) => {
        wake = resolve;
        action();
      });
    yield* output.splice(0);
    if (failure?.code === 'Z_BUF_ERROR')
      throw new ContentError('ARCHIVE_TRUNCATED', 'ends in the middle of its gzip data');
    if (failure)
      throw new ContentError('ARCHIVE_DAMAGED', `has damaged gzip data: ${failure.message}`, { cause: failure });
  }

  try {
    let givenBytes = 0;
    for await (const chunk of chunks)
      for (let at = 0; at < chunk.length; at += stepBytes) {
        const step = chunk.subarray(at, at + stepBytes);
        if (inflater.bytesWritten === givenBytes) yield* outputOf(() => inflater.write(step, () => wake()));
        givenBytes += step.length;
        // zlib takes a zero behind a member for padding, and ignores all that follows.
        const ignored = step.subarray(Math.max(0, step.length - (givenBytes - inflater.bytesWritten)));
        if (ignored.some((byte) => byte !== 0))
          throw new ContentError('ARCHIVE_DAMAGED', 'has other bytes behind the end of its gzip data');
      }
    if (inflater.bytesWritten === givenBytes) yield* outputOf(() => inflater.end());
  } finally {
    inflater.destroy();
  }
}
