// Runs a format as the workers do, without a thread, and gives what it wrote as plain records.
import type { SinkParts } from '../../src/services/ingest/sink.js';
import { ProtobufReader } from '../../src/lib/base/protobuf.js';
import { LogboomError } from '../../src/lib/base/errors.js';
import { decodeTask } from '../../src/services/ingest/decode-task.js';
import type { DecodedGroup } from '../../src/services/ingest/group-decoder.js';
import type { Format } from '../../src/services/ingest/format.js';
import type { IngestLimits } from '../../src/services/ingest/limits.js';
import type { Timing } from '../../src/services/ingest/record-times.js';
import type { RecordWriter, Remarks, Routing } from '../../src/services/ingest/record-writer.js';
import type { EncodedBatch } from '../../src/services/ingest/batch-maker.js';
import { decompressZstd } from '../../src/lib/zstd/sync.js';
import { defaultStreamsLimits } from '../../src/core/streams/common/limits.js';

export const testLimits: IngestLimits = { bodyBytes: 64 * 2 ** 20, nesting: 64, records: defaultStreamsLimits };

export interface PlainRecord {
  readonly shard: number;
  readonly value: Buffer;
  readonly text: string;
  readonly timestamp: bigint | undefined;
  readonly labels: Record<string, string>;
  readonly attributes: Record<string, string>;
  /** In their order, with repeated keys. */
  readonly attributeList: [string, string][];
}

export function decodeRecords<Options, Report = void>(
  format: Format<Options, RecordWriter, Report>,
  body: Uint8Array | string,
  options: Options,
  more: {
    limits?: Partial<IngestLimits>;
    routing?: Partial<Routing>;
    encodings?: string[];
    timing?: Partial<Timing>;
  } = {},
): Remarks &
  Pick<DecodedGroup, 'shards'> & { records: PlainRecord[]; accepted: number; rejected: number; report: Report } {
  const bytes = Buffer.from(body);
  const { defaultShard = 0, ...routing } = more.routing ?? {};
  const request = { format: format.name, options: structuredClone(options), encodings: more.encodings, defaultShard };
  const { shards, outcomes } = decodeTask([format]).run({
    body: bytes,
    requests: [{ ...request, bodyBytes: bytes.length, nowMs: Date.now(), ...more.timing }],
    limits: { ...testLimits, ...more.limits },
    routing: { shardCount: 1, isPinned: false, hasLabelCodec: true, ...routing },
  }) as DecodedGroup;
  const outcome = outcomes[0] as DecodedGroup['outcomes'][number];
  if ('refusal' in outcome) throw new LogboomError(outcome.refusal.reason, outcome.refusal.message, outcome.refusal);
  const { accepted, report, remarks = noRemarks() } = outcome;
  const records = shards.flatMap(({ shard, batches }) => batches.flatMap((batch) => recordsOf(batch, shard)));
  const rejected = [...remarks.rejectedByReason.values()].reduce((sum, count) => sum + count, 0);
  return { ...remarks, shards, records, accepted, rejected, report: report as Report };
}

const noRemarks = (): Remarks => ({ rejectedByReason: new Map(), problems: [], markedByKind: new Map(), marks: [] });

/** The values of the records without a mark, and of those with one. */
export function byMark({ records }: { records: PlainRecord[] }): [read: string[], marked: string[]] {
  const texts = (isMarked: boolean): string[] =>
    records.filter(({ attributes }) => 'parse_error' in attributes === isMarked).map(({ text }) => text);
  return [texts(false), texts(true)];
}

export function recordsOf(batch: Pick<EncodedBatch, 'compressed' | 'uncompressedBytes'>, shard: number): PlainRecord[] {
  const reader = new ProtobufReader(decompressZstd(batch.compressed, batch.uncompressedBytes) as Uint8Array);
  const labelSets: Record<string, string>[] = [{}];
  const records: PlainRecord[] = [];
  while (reader.next()) {
    const { value, timestamp, attributeList, labelSet } = fieldsOf(reader.bytes());
    const attributes = Object.fromEntries(attributeList);
    if (reader.field === 2) labelSets.push(attributes);
    else {
      const labels = labelSets[labelSet] as Record<string, string>;
      records.push({ shard, value, text: value.toString(), timestamp, labels, attributes, attributeList });
    }
  }
  return records;
}

function fieldsOf(bytes: Uint8Array) {
  const reader = new ProtobufReader(bytes);
  const fields = {
    value: Buffer.alloc(0),
    timestamp: undefined as bigint | undefined,
    attributeList: [] as [string, string][],
    labelSet: 0,
  };
  while (reader.next()) {
    if (reader.field === 1) fields.value = Buffer.from(reader.bytes());
    else if (reader.field === 3) fields.attributeList.push(pairOf(reader.message()));
    else if (reader.field === 4) fields.labelSet = reader.uint32();
    else {
      const start = reader.position;
      reader.skip();
      const groups = [...bytes.subarray(start, reader.position)];
      fields.timestamp = BigInt.asIntN(
        64,
        groups.reduceRight((sum, byte) => (sum << 7n) | BigInt(byte & 0x7f), 0n),
      );
    }
  }
  return fields;
}

function pairOf(reader: ProtobufReader): [string, string] {
  const pair: [string, string] = ['', ''];
  while (reader.next()) pair[reader.field - 1] = Buffer.from(reader.bytes()).toString();
  return pair;
}

/** Returns the parts of a sink that makes every call through `api`, and has its workers decode every body. */
export function throughApi(
  api: SinkParts['api'],
): Pick<SinkParts, 'api' | 'ingestApi' | 'inlineDecoder' | 'isSingleNode'> {
  return {
    api,
    isSingleNode: () => false,
    ingestApi: { append: (request, context) => api.call('Append', request, context), recentStream: () => undefined },
    inlineDecoder: { decode: () => undefined },
  };
}
