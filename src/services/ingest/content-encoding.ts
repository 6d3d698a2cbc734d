/** Decompresses request bodies. The codecs have their names from HTTP's Content-Encoding. */
import { constants, gunzipSync, inflateRawSync, inflateSync } from 'node:zlib';
import { asBuffer } from '../../lib/base/byte-buffer.js';
import { LogboomError } from '../../lib/base/errors.js';
import { loadCodec, unlz4Checked, unsnappy } from './block-codecs.js';
import { bodyTooLarge } from './errors.js';

/** Returns undefined when the content exceeds `bytesMax`, and never holds much more than that. */
export type Decompress = (bytes: Uint8Array, bytesMax: number) => Uint8Array | undefined;

const chunkBytesMin = 256 * 1024;

export function withZlib(inflate: typeof gunzipSync, chunkSize = chunkBytesMin): Decompress {
  return (bytes, maxOutputLength) => {
    try {
      return inflate(bytes, {
        maxOutputLength,
        chunkSize: Math.min(chunkSize, maxOutputLength + constants.Z_MIN_CHUNK),
      });
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ERR_BUFFER_TOO_LARGE') return undefined;
      throw error;
    }
  };
}

/** The trailer gives the size of the last member. Content that fits one chunk is not held twice while chunks are joined. */
const gunzip: Decompress = (bytes, bytesMax) => {
  const declared = bytes.length < 4 ? 0 : Buffer.from(bytes.subarray(-4)).readUInt32LE();
  return withZlib(gunzipSync, Math.max(chunkBytesMin, Math.min(declared, bytesMax) + 1))(bytes, bytesMax);
};

/** HTTP's `deflate` is zlib's format, but some senders leave out its header (RFC 1950, section 2.2). */
const deflate: Decompress = (bytes, bytesMax) => {
  const [method = 0, flags = 0] = bytes;
  const hasHeader = (method & 0x0f) === 8 && (method * 256 + flags) % 31 === 0;
  return withZlib(hasHeader ? inflateSync : inflateRawSync)(bytes, bytesMax);
};

/** OpenTelemetry's Collector has used the name `snappy` for both the block format and the framed format. */
const snappy: Decompress = (bytes, bytesMax) => unsnappy(asBuffer(bytes), bytesMax);

const decompressors = new Map<string, Decompress>([
  ['identity', (bytes) => bytes],
  ['gzip', gunzip],
  ['x-gzip', gunzip],
  ['deflate', deflate],
  ['zlib', deflate],
  ['snappy', snappy],
  ['x-snappy-framed', snappy],
  ['lz4', (bytes, bytesMax) => unlz4Checked(asBuffer(bytes), bytesMax)],
]);

/** Encodings are limited, because each can take the time and memory of a body of the maximum size. */
const encodingsMax = 3;

/**
 * @param encodings in the order in which the sender applied them
 * @param zstd is a parameter, so that the main thread need not load the workers' build of it
 * @throws LogboomError CODEC_NOT_SUPPORTED, INVALID_ARGUMENT, REQUEST_TOO_LARGE
 */
export function decompressBody(
  body: Uint8Array,
  encodings: readonly string[],
  bytesMax: number,
  zstd: Decompress,
): Buffer {
  if (encodings.length > encodingsMax) {
    throw new LogboomError(
      'CODEC_NOT_SUPPORTED',
      `the body has ${encodings.length} encodings, the limit is ${encodingsMax}`,
    );
  }
  const content = encodings.reduceRight((bytes, name) => decompress(bytes, name, bytesMax, zstd), body);
  return Buffer.isBuffer(content) ? content : asBuffer(content);
}

function decompress(bytes: Uint8Array, name: string, bytesMax: number, zstd: Decompress): Uint8Array {
  const decompressor = name.toLowerCase() === 'zstd' ? zstd : decompressors.get(name.toLowerCase());
  if (decompressor === undefined) {
    const known = [...decompressors.keys(), 'zstd'].join(', ');
    throw new LogboomError(
      'CODEC_NOT_SUPPORTED',
      `the encoding ${JSON.stringify(name.slice(0, 40))} is none of ${known}`,
    );
  }
  if (bytes.length === 0) return bytes;
  // This is outside the `try`, because a library that cannot be loaded is not the body's fault.
  loadCodec(name.toLowerCase());
  let content: Uint8Array | undefined;
  try {
    content = decompressor(bytes, bytesMax);
  } catch (cause) {
    const message = `the body is declared as ${name} and cannot be decompressed: ${(cause as Error).message}`;
    throw new LogboomError('INVALID_ARGUMENT', message, { cause });
  }
  if (content === undefined) throw bodyTooLarge(bytesMax, 'decompressed ');
  return content;
}
