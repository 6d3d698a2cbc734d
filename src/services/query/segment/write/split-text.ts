/** Stores the text of a block of JSON field by field, where that is smaller. split/decompress.ts reads it. */
import { compressZstd } from '../../../../lib/zstd/sync.js';
import { PartReader, type Part } from '../part.js';
import { splitBytesMax } from '../split/decompress.js';
import type { SegmentFileWriter } from './file-writer.js';
import type { Kernels } from './kernels.js';

const openBrace = 0x7b;
/** A smaller text has too few values of each field to gain anything. */
const textBytesMin = 2 ** 12;
/** Each zstd frame has its own entropy tables, which pay from this size on. */
const frameBytesMin = 2 ** 11;
/** The size of the text in one frame is estimated from this many bytes of it. */
const sampleBytes = 2 ** 15;
/** A split text may take this share of that estimate, which is too high because a sample has fewer repeats. */
const estimateShareMax = 0.85;

/**
 * Returns undefined, and stores nothing, if the text is better left whole.
 *
 * @param text the address of its `Bytes`
 */
export function storeSplit(kernels: Kernels, file: SegmentFileWriter, text: number): Part | undefined {
  const { length: size, 0: first } = kernels.bytes(text);
  if (first !== openBrace || size < textBytesMin || size > splitBytesMax) return undefined;
  const address = kernels.call.splitText(text);
  if (address === 0) return undefined;
  const ends = new PartReader(kernels.bytes(kernels.call.sectionEnds()));
  const sections = kernels.bytes(address);
  if (sections.length > size) return undefined;
  const sample = kernels.bytes(text).subarray(0, sampleBytes);
  const estimate = size * Math.min(1, compressZstd(sample).length / sample.length);
  return file.storeSplitWithin(framesOf(sections, ends), size, estimateShareMax * estimate);
}

/** A large section gets a frame of its own, and small ones share one. */
function framesOf(sections: Buffer, ends: PartReader): Buffer[] {
  const frames: Buffer[] = [];
  let frameStart = 0;
  for (let start = 0; ends.left > 0;) {
    const end = ends.number();
    if (start > frameStart && Math.max(start - frameStart, end - start) >= frameBytesMin) {
      frames.push(sections.subarray(frameStart, start));
      frameStart = start;
    }
    start = end;
  }
  return [...frames, sections.subarray(frameStart)];
}
