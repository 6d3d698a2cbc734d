/** Decompresses a zstd file of any length, piece by piece. */
import { loadNative } from './bindings.js';
import { blockType, magic as frameMagic } from './frame.js';

const skippableMagic = 0x184d2a50;

/** Makes the caller's error. The message is a predicate, which follows the name of the file. */
type ErrorOf = (
  code: 'ARCHIVE_TRUNCATED' | 'ARCHIVE_DAMAGED' | 'FORMAT_UNSUPPORTED',
  message: string,
  options?: ErrorOptions,
) => Error;

/** The next part of a file: its length, and whether it is a field whose value says what follows. */
interface Part {
  readonly bytes: number;
  readonly isField?: true;
  /** Whether the part begins a frame, so that the file may end before it. */
  readonly beginsFrame?: true;
}

/**
 * Yields the parts of a sequence of frames (RFC 8878, section 3.1). The caller passes back the little-endian value of
 * each field.
 */
function* partsOfFrames(errorOf: ErrorOf): Generator<Part, never, number> {
  for (;;) {
    const magic = yield { bytes: 4, isField: true, beginsFrame: true };
    if ((magic & ~0xf) === skippableMagic) {
      yield { bytes: yield { bytes: 4, isField: true } };
      continue;
    }
    if (magic !== frameMagic) throw errorOf('ARCHIVE_DAMAGED', 'has extra bytes after the end of its zstd data');
    const descriptor = yield { bytes: 1, isField: true };
    const isSingleSegment = (descriptor & 0x20) !== 0;
    const windowBytes = isSingleSegment ? 0 : 1;
    const dictionaryBytes = (1 << (descriptor & 3)) >> 1;
    const sizeBytes = descriptor >> 6 === 0 ? 1 - windowBytes : 1 << (descriptor >> 6);
    yield { bytes: windowBytes + dictionaryBytes + sizeBytes };
    for (let isLast = false; !isLast;) {
      const header = yield { bytes: 3, isField: true };
      isLast = (header & 1) === 1;
      yield { bytes: ((header >> 1) & 3) === blockType.rle ? 1 : header >> 3 };
    }
    if ((descriptor & 4) !== 0) yield { bytes: 4 };
  }
}

/**
 * Yields the content of all frames of a zstd file. The decoder can neither be paused nor tell whether a frame is
 * complete, so the frames are followed here too: it gets one block at a time, which yields 128 KiB at most.
 *
 * @throws what `errorOf` makes, after the content that could be read
 */
export async function* unzstd(chunks: AsyncIterable<Buffer>, errorOf: ErrorOf): AsyncGenerator<Buffer> {
  const native = await loadNative();
  const decoder = new native.Decompressor();
  const parts = partsOfFrames(errorOf);
  let part = parts.next().value;
  let readBytes = 0;
  let value = 0;
  for await (const chunk of chunks)
    for (let at = 0; at < chunk.length;) {
      const piece = chunk.subarray(at, at + part.bytes - readBytes);
      if (part.isField) value += piece.readUIntLE(0, piece.length) * 256 ** readBytes;
      at += piece.length;
      readBytes += piece.length;
      while (readBytes === part.bytes) {
        part = parts.next(value).value;
        readBytes = value = 0;
      }
      const output: Buffer[] = [];
      try {
        decoder.data(piece, (bytes: Buffer) => output.push(bytes));
      } catch (error) {
        throw decoderFailure(error as Error, errorOf);
      }
      yield* output;
    }
  if (!part.beginsFrame || readBytes > 0) throw errorOf('ARCHIVE_TRUNCATED', 'ends in the middle of its zstd data');
}

function decoderFailure(cause: Error, errorOf: ErrorOf): Error {
  // The binding gives no error codes.
  if (/too much memory/i.test(cause.message))
    return errorOf('FORMAT_UNSUPPORTED', 'is compressed with a zstd window over 128 MiB', { cause });
  if (/dictionary/i.test(cause.message))
    return errorOf('FORMAT_UNSUPPORTED', 'is compressed with a zstd dictionary', { cause });
  return errorOf('ARCHIVE_DAMAGED', `has damaged zstd data: ${cause.message}`, { cause });
}
