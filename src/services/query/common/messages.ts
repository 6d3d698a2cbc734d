/** Divides hits among messages. */
import { fieldBytes } from '../../../lib/base/byte-buffer.js';
import { writeVarint } from '../../../lib/base/varint.js';

/** The maximum bytes of hits or series in one message, well below the default limit of gRPC clients. */
export const resultMessageBytes = 2 ** 20;

/** The tag of the hits in every response that has them. */
const hitsTag = 0x12;

interface Encoded {
  readonly bytes: Uint8Array;
}

/** Yields groups of up to `resultMessageBytes`. A larger item forms a group of its own. */
export function* inMessages<Item extends Encoded>(items: Iterable<Item>): Generator<Item[]> {
  let run: Item[] = [];
  let bytes = 0;
  for (const item of items) {
    if (run.length > 0 && bytes + item.bytes.length > resultMessageBytes) {
      yield run;
      [run, bytes] = [[], 0];
    }
    run.push(item);
    bytes += item.bytes.length;
  }
  if (run.length > 0) yield run;
}

/** @param others the encoded fields that the response has besides its hits */
export function encodeHits(hits: readonly Encoded[], others: Uint8Array = new Uint8Array(0)): Buffer {
  const message = Buffer.allocUnsafe(hits.reduce((sum, { bytes }) => sum + fieldBytes(bytes.length), others.length));
  let at = 0;
  for (const { bytes } of hits) {
    message[at] = hitsTag;
    at = writeVarint(message, at + 1, bytes.length);
    message.set(bytes, at);
    at += bytes.length;
  }
  message.set(others, at);
  return message;
}
