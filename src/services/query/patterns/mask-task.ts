/** Runs in the query pool: reduces a page of hits to what patterns need of it. */
import { deserialize, serialize } from 'node:v8';
import { ProtobufReader } from '../../../lib/base/protobuf.js';
import { shapeOf } from '../../../lib/patterns/mask.js';
import type { Task } from '../../../lib/platform/worker-pool.js';
import { Hit } from '../../../lib/proto/generated/logboom/v1/query.js';
import { detectedLevelLabel } from '../pipeline/detected-level.js';

/** Lines of one shape and level. */
export interface Kind {
  readonly shape: string;
  readonly level: string;
  readonly example: string;
}

export type LabelSet = readonly (readonly [name: string, value: string])[];

export interface MaskedPage {
  readonly kinds: Kind[];
  readonly labelSets: LabelSet[];
  /** These four have an item for each hit. The first two are indexes. */
  readonly kindOf: number[];
  readonly labelSetOf: number[];
  readonly seqs: number[];
  /** Since `originNanos`. */
  readonly offsetsMs: number[];
}

interface MaskInput {
  /** As `encodeHits` gives them. */
  readonly hits: Uint8Array;
  readonly originNanos: bigint;
}

const exampleBytes = 1024;
const levelKey = Buffer.from(`\n${String.fromCharCode(detectedLevelLabel.length)}${detectedLevelLabel}\x12`);
const field = { seq: 3, time: 4, line: 5, labels: 6, attributes: 7 };

/** Its output is bytes, so that the main thread only holds it. */
export const maskTask: Task<MaskInput, Uint8Array> = {
  name: 'mask-hits',
  run({ hits, originNanos }) {
    const bytes = Buffer.from(hits.buffer, hits.byteOffset, hits.length);
    const page: MaskedPage = { kinds: [], labelSets: [], kindOf: [], labelSetOf: [], seqs: [], offsetsMs: [] };
    const [kinds, labelSets] = [new Map<string, number>(), new Map<string, number>()];
    for (const reader = new ProtobufReader(bytes); reader.next();) {
      const hit = placesOf(bytes, reader.message());
      const shape = shapeOf(bytes, hit.lineStart, hit.lineEnd);
      page.kindOf.push(
        indexOf(kinds, `${shape}\n${hit.level}`, page.kinds, () => ({
          shape,
          level: hit.level,
          example: bytes.toString('utf8', hit.lineStart, Math.min(hit.lineEnd, hit.lineStart + exampleBytes)),
        })),
      );
      page.labelSetOf.push(
        indexOf(labelSets, bytes.toString('latin1', hit.labelsStart, hit.labelsEnd), page.labelSets, () =>
          Hit.decode(bytes.subarray(hit.labelsStart, hit.labelsEnd)).labels.map(
            ({ key, value }) => [key, value] as const,
          ),
        ),
      );
      page.seqs.push(hit.seq);
      page.offsetsMs.push(Number(hit.timeNanos - originNanos) / 1e6);
    }
    return serialize(page);
  },
};

export const maskedPageOf = (bytes: Uint8Array): MaskedPage => deserialize(bytes) as MaskedPage;

function indexOf<Item>(indexes: Map<string, number>, key: string, items: Item[], make: () => Item): number {
  const known = indexes.get(key);
  if (known !== undefined) return known;
  indexes.set(key, items.length);
  return items.push(make()) - 1;
}

interface Places {
  seq: number;
  timeNanos: bigint;
  level: string;
  lineStart: number;
  lineEnd: number;
  /** The fields of the labels follow each other. */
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
