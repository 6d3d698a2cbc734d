/** Runs in the query pool, and reduces a page of hits to the fields that pattern mining needs. */
import { asBuffer } from '../../../lib/base/byte-buffer.js';
import { ProtobufReader } from '../../../lib/base/protobuf.js';
import type { Task } from '../../../lib/platform/worker-pool.js';
import { Hit } from '../../../lib/proto/generated/logboom/v1/query.js';
import { detectedLevelLabel } from '../pipeline/detected-level.js';
import { PageBuilder } from '../scan/shape-collector.js';

interface MaskInput {
  /** The hits as `encodeHits` encodes them. */
  readonly hits: Uint8Array;
  readonly originNanos: bigint;
}

const levelKey = Buffer.from(`\n${String.fromCharCode(detectedLevelLabel.length)}${detectedLevelLabel}\x12`);
const field = { seq: 3, time: 4, line: 5, labels: 6, attributes: 7 };

/** The task's output is an encoded `MaskedPage`. */
export const maskTask: Task<MaskInput, Uint8Array> = {
  name: 'mask-hits',
  run({ hits, originNanos }) {
    const bytes = asBuffer(hits);
    const page = new PageBuilder(originNanos);
    const labelSets = new Map<string, { readonly index: number; readonly level: string | undefined }>();
    for (const reader = new ProtobufReader(bytes); reader.next();) {
      const hit = placesOf(bytes, reader.message());
      const key = bytes.toString('latin1', hit.labelsStart, hit.labelsEnd);
      let known = labelSets.get(key);
      if (known === undefined) {
        const { labels } = Hit.decode(bytes.subarray(hit.labelsStart, hit.labelsEnd));
        const pairs = new Map(labels.map(({ key: name, value }) => [name, value]));
        labelSets.set(key, (known = { index: page.addLabels([...pairs]), level: pairs.get(detectedLevelLabel) }));
      }
      page.add(
        bytes.subarray(hit.lineStart, hit.lineEnd),
        known.level ?? hit.level,
        known.index,
        hit.seq,
        hit.timeNanos,
      );
    }
    return page.finish();
  },
};

interface Places {
  seq: number;
  timeNanos: bigint;
  level: string;
  lineStart: number;
  lineEnd: number;
  /** One range covers all labels, because their fields are contiguous. */
  labelsStart: number;
  labelsEnd: number;
}

/** The generated decoder would make an object and two strings of every label and attribute. */
function placesOf(bytes: Buffer, reader: ProtobufReader): Places {
  const hit = { seq: 0, timeNanos: 0n, level: 'unknown', lineStart: 0, lineEnd: 0, labelsStart: 0, labelsEnd: 0 };
  for (let start = reader.position; reader.next(); start = reader.position) {
    if (reader.field === field.seq) hit.seq = reader.uint64();
    else if (reader.field === field.time) hit.timeNanos = bytes.readBigInt64LE(reader.fixed64());
    else if (reader.field === field.line) {
      hit.lineStart = reader.range();
      hit.lineEnd = reader.position;
    } else if (reader.field === field.labels) {
      reader.skip();
      hit.labelsStart ||= start;
      hit.labelsEnd = reader.position;
    } else if (reader.field === field.attributes) {
      const at = reader.range();
      const valueAt = at + levelKey.length + 1;
      // A level is a word, so its length is one byte.
      if (
        bytes[valueAt - 1] === reader.position - valueAt &&
        levelKey.every((byte, index) => bytes[at + index] === byte)
      )
        hit.level = bytes.toString('utf8', valueAt, reader.position);
    } else reader.skip();
  }
  return hit;
}
