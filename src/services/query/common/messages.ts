/** How hits are divided among messages. */
import { ProtobufWriter } from '../../../lib/base/protobuf.js';

/** Of the hits or series of one message, well below what gRPC clients accept by default. */
export const messageBytes = 2 ** 20;

/** In every response that has hits. */
const hitsField = 2;

interface Encoded {
  readonly bytes: Uint8Array;
}

/** Runs of up to `messageBytes`; a larger item is alone in its run. */
export function* inMessages<Item extends Encoded>(items: Iterable<Item>): Generator<Item[]> {
  let run: Item[] = [];
  let bytes = 0;
  for (const item of items) {
    if (run.length > 0 && bytes + item.bytes.length > messageBytes) {
      yield run;
      [run, bytes] = [[], 0];
    }
    run.push(item);
    bytes += item.bytes.length;
  }
  if (run.length > 0) yield run;
}

/** A response that has only these. Encoded messages that follow each other are one message with the fields of all. */
export function encodeHits(hits: readonly Encoded[]): Uint8Array {
  const writer = new ProtobufWriter();
  for (const { bytes } of hits) writer.bytes(hitsField, bytes);
  return writer.finish();
}
