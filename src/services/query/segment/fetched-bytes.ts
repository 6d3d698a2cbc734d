/**
 * A segment in the repository, as a worker sees it. A worker never waits for the network: it reads the ranges that its task was
 * given, and tells which others it lacks.
 */
import type { ByteRange } from '../../../lib/base/ports/segment-codec.js';
import type { Segment } from '../common/segments.js';
import { stripeCount } from '../filter/bloom.js';
import { groupRowsMax } from './directory.js';
import type { FileBytes } from './part-file.js';

export interface Fetched {
  readonly fileBytes: number;
  readonly ranges: readonly { readonly offset: number; readonly bytes: ArrayBuffer }[];
}

export interface Lack {
  readonly ranges: readonly ByteRange[];
  /** They are of the directory, the summary or the filters. */
  readonly isIndex: boolean;
}

/** The output of a task that has no result. With `lacking`, it is to be run again with those ranges. */
export type Unread = { readonly type: 'lacking'; readonly lack: Lack } | { readonly type: 'unreadable' };

/** Each block of a segment may throw it, so there is only one, which needs no stack. */
export const bytesLacking = new Error('a range of the segment has not been fetched');

/** What a directory takes, mostly a little more. A guess that is too low costs one more request. */
const directoryBytes = { fixed: 256, stripe: 13, group: 96, block: 44 };
const groupBlocks = 12;

export class FetchedBytes implements FileBytes {
  readonly size: number;
  readonly fetchedBytes: number;
  readonly #fetched: Fetched['ranges'];
  /** By offset. */
  readonly #lacking = new Map<number, ByteRange>();
  #lackingBytes = 0;
  #isIndex = true;

  constructor({ fileBytes, ranges }: Fetched) {
    this.size = fileBytes;
    this.#fetched = ranges;
    this.fetchedBytes = ranges.reduce((sum, { bytes }) => sum + bytes.byteLength, 0);
  }

  get lack(): Lack {
    return { ranges: [...this.#lacking.values()], isIndex: this.#isIndex };
  }

  get lackingBytes(): number {
    return this.#lackingBytes;
  }

  /** What is read from now on are columns and text. */
  leaveIndex(): void {
    this.#isIndex = false;
  }

  /** The trailer and the directory come with one request. @throws bytesLacking */
  requireEnd({ blockCount, fromSeq, toSeq }: Segment): void {
    const { fixed, stripe, group, block } = directoryBytes;
    const groups = Math.ceil(blockCount / groupBlocks + (toSeq - fromSeq) / groupRowsMax);
    const length = Math.min(this.size, fixed + stripeCount * stripe + groups * group + blockCount * block);
    this.require([{ offset: this.size - length, length }]);
  }

  /** @throws bytesLacking */
  require(ranges: readonly ByteRange[]): void {
    const absent = ranges.filter((range) => range.length > 0 && this.#holding(range) === undefined);
    for (const { offset, length } of absent) {
      if (this.#lacking.has(offset)) continue;
      this.#lacking.set(offset, { offset, length });
      this.#lackingBytes += length;
    }
    if (absent.length > 0) throw bytesLacking;
  }

  /** @throws bytesLacking */
  read(target: Buffer, offset: number): number {
    const range = { offset, length: target.length };
    const holding = this.#holding(range);
    if (holding === undefined) this.require([range]);
    else target.set(new Uint8Array(holding.bytes, offset - holding.offset, target.length));
    return target.length;
  }

  #holding({ offset, length }: ByteRange): Fetched['ranges'][number] | undefined {
    return this.#fetched.find(
      (each) => each.offset <= offset && offset + length <= each.offset + each.bytes.byteLength,
    );
  }
}

/** False if `step` lacks bytes. The caller goes on with other blocks, so that one round fetches what all of them lack. */
export function unlessLacking(step: () => void): boolean {
  try {
    step();
    return true;
  } catch (error) {
    if (error !== bytesLacking) throw error;
    return false;
  }
}
