/** A plain file has the payloads of its batches as they were sent, and nothing to search by. */
import { scratchAllocator } from '../../../lib/base/byte-buffer.js';
import { Codec } from '../../../lib/base/ports/compressor.js';
import type { StoredBatch } from '../segment/batch-facts.js';
import { looksRandom } from '../filter/looks-random.js';
import { writeHeaders, writeSpans } from '../segment/batch-table.js';
import type { Contents, Pack } from '../segment/directory.js';
import { SegmentFileWriter } from '../segment/write/file-writer.js';
import type { PartFile } from '../segment/part-file.js';
import { noPart, PartWriter, unreadable } from '../segment/part.js';

/** A pack ends with the batch that reaches this size. */
const packBytes = 2 ** 18;

/** @param batches consecutive, one at least */
export function encodePlain(batches: readonly StoredBatch[], name: string): Buffer {
  const file = new SegmentFileWriter();
  const pack = new PartWriter(1024);
  const packs: Pack[] = [];
  let batchCount = 0;
  batches.forEach(({ facts, payload }, at) => {
    pack.raw(payload);
    batchCount += 1;
    if (pack.length < packBytes && at < batches.length - 1) return;
    const { written } = pack;
    // Binary records look random too, and often compress well.
    const isCompressed = facts.codec !== Codec.none && looksRandom(written);
    packs.push({ batchCount, part: isCompressed ? file.storeAsIs(written) : file.storeBytes(written) });
    pack.reset((batchCount = 0));
  });
  const headers = batches.map(({ facts }) => facts);
  const fromSeq = headers[0]?.firstSeq ?? 0;
  return file.finish({
    name,
    fromSeq,
    toSeq: headers.reduce((seq, { recordCount }) => seq + recordCount, fromSeq),
    hasText: true,
    frames: file.store((out) => batches.forEach(({ payload }) => out.number(payload.length))),
    headers: file.store((out) => writeHeaders(out, headers)),
    spans: file.store((out) => writeSpans(out, headers)),
    erased: noPart,
    packs,
    groups: [],
  });
}

/** All methods throw SegmentUnreadable. The file need only be open during a call. */
export class PlainDecoder {
  readonly #packs: readonly Pack[];
  /** Three numbers per batch: its pack, and its start and end offsets in that pack. */
  readonly #places: Uint32Array;

  constructor(file: PartFile, { packs, frames }: Contents, batchCount: number) {
    if (packs.reduce((sum, pack) => sum + pack.batchCount, 0) !== batchCount)
      throw unreadable('its packs do not have its batches');
    this.#packs = packs;
    const places = (this.#places = new Uint32Array(3 * batchCount));
    const lengths = file.read(frames);
    let at = 0;
    packs.forEach(({ batchCount: count, part }, pack) => {
      let end = 0;
      for (let left = count; left > 0; left -= 1) {
        places[at++] = pack;
        places[at++] = end;
        places[at++] = end += lengths.atMost(part.size - end);
      }
      if (end !== part.size) throw unreadable('the payloads do not fill their pack');
    });
  }

  /** The memory that the decoder holds. */
  get bytes(): number {
    return this.#places.byteLength;
  }

  /** Whether the file has exactly these payloads. The check holds one pack at a time. */
  hasPayloadsOf(file: PartFile, batches: readonly StoredBatch[]): boolean {
    const places = this.#places;
    const bufferFor = scratchAllocator();
    let at = 0;
    return this.#packs.every(({ part, batchCount }) => {
      const bytes = file.readInto(part, bufferFor);
      return batches
        .slice(at, at + batchCount)
        .every(({ payload }) => bytes.subarray(places[3 * at + 1], places[3 * at++ + 2]).equals(payload));
    });
  }

  /** The payloads are verified by the checksums of their packs. */
  payloads(file: PartFile, indexes: readonly number[]): Buffer[] {
    const places = this.#places;
    const read: Buffer[] = [];
    return indexes.map((index) => {
      const pack = places[3 * index] as number;
      const bytes = (read[pack] ??= file.bytesOf((this.#packs[pack] as Pack).part));
      return bytes.subarray(places[3 * index + 1], places[3 * index + 2]);
    });
  }
}
