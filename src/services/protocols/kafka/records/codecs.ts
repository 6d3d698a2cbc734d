/** Decompresses the records of a Kafka batch, without ever holding much more than a given size. */
import { gunzipSync } from 'node:zlib';
import { decompressZstd } from '../../../../lib/zstd/sync.js';
import { asBuffer } from '../../../../lib/base/byte-buffer.js';
import { loadCodec, unlz4, unsnappy } from '../../../ingest/block-codecs.js';
import { withZlib } from '../../../ingest/content-encoding.js';
import { ErrorCode, KafkaRefusal } from '../wire/error-codes.js';
import { batchTooLarge, invalidBatch } from './refusal.js';

/** Returns undefined when the content exceeds `bytesMax`. */
type Decompress = (bytes: Buffer, bytesMax: number) => Uint8Array | undefined;

/** The index is the codec's number in a batch's attributes. */
const codecs: readonly (readonly [name: string, decompress: Decompress])[] = [
  ['none', (bytes, bytesMax) => (bytes.length > bytesMax ? undefined : bytes)],
  ['gzip', withZlib(gunzipSync, 64 * 1024)],
  ['snappy', unsnappy],
  ['lz4', unlz4],
  ['zstd', decompressZstd],
];
export const zstdCodec = 4;

/** @throws LogboomError */
export function decompress(codec: number, bytes: Buffer, bytesMax: number): Buffer {
  const [name, run] = codecs[codec] ?? [];
  if (run === undefined) {
    const message = `Compression type ${codec} is unknown; use gzip, snappy, lz4, zstd or none.`;
    throw new KafkaRefusal(ErrorCode.unsupportedCompressionType, message, 'CODEC_NOT_SUPPORTED');
  }
  // This is outside the `try`, because a library that cannot be loaded is not the batch's fault.
  loadCodec(name);
  let content: Uint8Array | undefined;
  try {
    content = run(bytes, bytesMax);
  } catch (error) {
    throw invalidBatch(`its records cannot be decompressed as ${name}: ${(error as Error).message}`);
  }
  if (content === undefined) throw batchTooLarge(bytesMax);
  return asBuffer(content);
}
