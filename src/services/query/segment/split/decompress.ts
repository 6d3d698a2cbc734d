/**
 * Decompresses a part, which may be a split text: the text of a block with the values of each JSON field together.
 * docs/formats/segments.md has the layout.
 */
import { viewOf } from '../../../../lib/base/byte-buffer.js';
import { CompressionError } from '../../../../lib/base/ports/compressor.js';
import { decompressTrustedInto } from '../../../../lib/zstd/trusted.js';
import { loadModule, WasmInstance } from '../../../../lib/platform/wasm.js';
import { compiled, type KernelFunctions } from './compiled.js';

/** A split text begins with this number, as no zstd frame does, and with the size of its sections. */
export const splitMagic = 0x4c425354;
const splitHeadBytes = 8;
/** The joiner's memory holds a text and its sections, and never shrinks. So a larger text is not split. */
export const splitBytesMax = 2 ** 22;
/** The joiner copies this many bytes at a time. */
const slackBytes = 32;

let joiner: WasmInstance<KernelFunctions> | undefined;

/** Fills `content`, which has the part's size. @throws CompressionError */
export function decompressPart(stored: Uint8Array, content: Uint8Array): void {
  const head = viewOf(stored);
  if (stored.length < splitHeadBytes || head.getUint32(0) !== splitMagic) return decompressTrustedInto(stored, content);
  const sectionBytes = head.getUint32(4);
  if (Math.max(sectionBytes, content.length) > splitBytesMax) throw new CompressionError('a split text is too large');

  joiner ??= new WasmInstance<KernelFunctions>(loadModule(compiled));
  const start = joiner.functions.firstFreeAddress();
  const textStart = start + sectionBytes;
  const textEnd = textStart + content.length;
  joiner.reserve(textEnd + slackBytes);
  decompressTrustedInto(stored.subarray(splitHeadBytes), joiner.heap.subarray(start, textStart));
  if (joiner.functions.join(start, textStart, textEnd) === 0)
    throw new CompressionError('the sections of a split text do not fit together');
  content.set(joiner.heap.subarray(textStart, textEnd));
}
