/**
 * Bypasses the page cache (O_DIRECT) for large writes that are seldom read back. The disk takes the data from this
 * process's memory, so the kernel need not copy it into fresh pages and keep it.
 */
import * as fs from 'node:fs';
import { reopen } from './second-descriptor.js';

/** The alignment of memory, file offset and length alike. No disk asks for more. */
const blockBytes = 4096;
/** The maximum size of one write to the disk. */
const stagingBytes = 4 << 20;
/**
 * The staging buffers serve a WAL group commit, the next WAL segment, and blob files. A write that finds none free uses
 * the page cache.
 */
const stagingsMax = 4;

/** TypeScript's ES library leaves WebAssembly out. */
declare const WebAssembly: {
  readonly Memory: new (descriptor: { initial: number; maximum: number }) => { readonly buffer: ArrayBuffer };
};
const wasmPageBytes = 65_536;

/**
 * Allocates an aligned buffer. Node does not expose a buffer's address, but WebAssembly memory is page-aligned. Returns
 * undefined if a process limit forbids the gigabytes of address space that this reserves.
 */
function makeStaging(): Buffer | undefined {
  const pages = stagingBytes / wasmPageBytes;
  try {
    return Buffer.from(new WebAssembly.Memory({ initial: pages, maximum: pages }).buffer);
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
}

const freeStagings: Buffer[] = [];
let stagingsInUse = 0;

/** Returns the range of whole blocks within a write, which can bypass the page cache. */
export function wholeBlocks(position: number, bytes: number): { readonly from: number; readonly to: number } {
  const from = Math.ceil(position / blockBytes) * blockBytes;
  const to = Math.floor((position + bytes) / blockBytes) * blockBytes;
  return { from, to: Math.max(from, to) };
}

/** Reopens the file for {@link writeBlocks}, or returns undefined if O_DIRECT is not supported. */
export function openUncached(descriptor: number): Promise<number | undefined> {
  // Some systems, such as macOS, have no O_DIRECT.
  return reopen(descriptor, (fs.constants as { readonly O_DIRECT?: number }).O_DIRECT);
}

/**
 * Writes whole blocks. Returns how many of their bytes, from the start, are written: fewer than all when the file
 * system takes no more of them like this.
 *
 * @throws NodeJS.ErrnoException
 */
export async function writeBlocks(descriptor: number, bytes: readonly Uint8Array[], position: number): Promise<number> {
  const source = new BufferCursor(bytes);
  const staging = stagingsInUse < stagingsMax ? (freeStagings.pop() ?? makeStaging()) : undefined;
  if (staging === undefined) return 0;
  stagingsInUse += 1;
  let written = 0;
  try {
    while (source.left > 0) {
      const length = source.copyTo(staging);
      const count = await writeOnce(descriptor, staging, length, position + written);
      written += count;
      if (count < length) break;
    }
    return written;
  } finally {
    stagingsInUse -= 1;
    freeStagings.push(staging);
  }
}

/** The errors of write(2) when the alignment or the file system does not allow a direct write. */
const refusals: readonly unknown[] = ['EINVAL', 'EOPNOTSUPP', 'ENOTSUP'];

function writeOnce(descriptor: number, staging: Buffer, length: number, position: number): Promise<number> {
  return new Promise((resolve, reject) => {
    fs.write(descriptor, staging, 0, length, position, (error, count) => {
      if (error === null) resolve(count);
      else if (refusals.includes(error.code)) resolve(0);
      else reject(error);
    });
  });
}

/** Reads several buffers in sequence. */
class BufferCursor {
  readonly #pieces: readonly Uint8Array[];
  #piece = 0;
  #at = 0;
  left: number;

  constructor(pieces: readonly Uint8Array[]) {
    this.#pieces = pieces;
    this.left = pieces.reduce((total, { length }) => total + length, 0);
  }

  /** Returns how many bytes were copied: as many as are left, or fit. */
  copyTo(target: Buffer): number {
    let copied = 0;
    while (this.left > 0 && copied < target.length) {
      const piece = this.#pieces[this.#piece] as Uint8Array;
      const part = piece.subarray(this.#at, this.#at + target.length - copied);
      target.set(part, copied);
      copied += part.length;
      this.left -= part.length;
      this.#at += part.length;
      if (this.#at < piece.length) continue;
      this.#piece += 1;
      this.#at = 0;
    }
    return copied;
  }
}
