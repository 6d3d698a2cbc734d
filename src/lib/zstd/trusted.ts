/** Decompresses frames that Logboom has written and whose checksum it has checked, with native code where a thread can use some. */
import { isMainThread } from 'node:worker_threads';
import * as zlib from 'node:zlib';
import { freeBytes } from '../platform/free-bytes.js';
import { loadNativeDecompress } from './bindings.js';
import { decompressZstdInto } from './sync.js';

type Decompress = (bytes: Uint8Array, size: number) => Uint8Array;

/** A native call allocates its output, which costs more than it saves on less than this. */
const nativeBytesMin = 64 * 1024;

async function loadDecompress(): Promise<Decompress | undefined> {
  // Node has zstd from version 22.15 on.
  const { zstdDecompressSync } = zlib as { zstdDecompressSync?: (bytes: Uint8Array, options: object) => Buffer };
  // With a chunk that the output does not fill, Node allocates no second one.
  if (zstdDecompressSync !== undefined)
    return (bytes, size) => zstdDecompressSync(bytes, { chunkSize: size + 1, maxOutputLength: size });
  // The addon has one context for each process. The workers of queries are processes, so they are main threads.
  return isMainThread ? loadNativeDecompress().catch(() => undefined) : undefined;
}

const decompress = await loadDecompress();

/**
 * Works like `decompressZstdInto`, which also takes over whatever the native code does not decode to the right size. So errors
 * are the same everywhere, and several frames in a row work, of which Node may read only the first.
 *
 * @throws CompressionError
 */
export function decompressTrustedInto(bytes: Uint8Array, content: Uint8Array): void {
  if (content.length < nativeBytesMin || !fillNatively(bytes, content)) decompressZstdInto(bytes, content);
}

function fillNatively(bytes: Uint8Array, content: Uint8Array): boolean {
  if (decompress === undefined) return false;
  let output: Uint8Array;
  try {
    output = decompress(bytes, content.length);
  } catch {
    return false;
  }
  const isWhole = output.length === content.length;
  if (isWhole) content.set(output);
  // The next call gets the same memory, which is still in the processor's cache.
  freeBytes(output);
  return isWhole;
}
