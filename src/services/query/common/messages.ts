/** Divides hits among messages. */
import { ProtobufWriter } from '../../../lib/base/protobuf.js';

/** The maximum bytes of hits or series in one message, well below the default limit of gRPC clients. */
export const resultMessageBytes = 2 ** 20;

/** The field number of the hits in every response that has them. */
const hitsField = 2;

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

/** Encodes a response that has only hits. Concatenated protobuf messages decode as one message with the fields of all. */
export function encodeHits(hits: readonly Encoded[]): Uint8Array {
  const writer = new ProtobufWriter();
  for (const { bytes } of hits) writer.bytes(hitsField, bytes);
  return writer.finish();
}
