/** Runs rules in a decoder, without a node. */
import type { StreamsLimits } from '../../../src/core/streams/index.js';
import { Codec } from '../../../src/lib/base/ports/compressor.js';
import { maskBatch } from '../../../src/services/ingest-rules/mask-batch.js';
import { openRules } from '../../../src/services/ingest-rules/request-rules.js';
import { checkRuleSets } from '../../../src/services/ingest-rules/written.js';
import { decodeTask } from '../../../src/services/ingest/decode-task.js';
import type { DecodedRequest } from '../../../src/services/ingest/group-decoder.js';
import type { RecordWriter } from '../../../src/services/ingest/record-writer.js';
import type { Target } from '../../../src/services/ingest/rules.js';
import { recordsOf, testLimits } from '../../support/ingest.js';

export const setsOf = (...sets: object[]) =>
  checkRuleSets(sets.map((set) => JSON.stringify({ name: 'a', topics: 'web', ...set })));

export type Write = (out: RecordWriter) => void;

export const line =
  (text: string | Buffer, attributes: Record<string, string> = {}, labels: Record<string, string> = {}): Write =>
  (out) => {
    out.begin();
    out.timestamp(7n);
    out.value(Buffer.from(text));
    for (const [key, value] of Object.entries(attributes)) out.attribute(key, value);
    out.end(out.labels(Object.entries(labels)));
  };

async function decode(sets: object[], writes: Write[], targets: Record<string, Target | string> = {}) {
  const format = { name: 'given', decode: (_: Buffer, out: RecordWriter) => writes.forEach((write) => write(out)) };
  return decodeTask([format], async () => openRules).run({
    body: Buffer.alloc(0),
    requests: [{ format: 'given', options: undefined, encodings: [], defaultShard: 0, bodyBytes: 0, nowMs: 0 }],
    limits: { ...testLimits, records: { ...testLimits.records, recordBytesMax: 40_000 } },
    routing: { shardCount: 1, isPinned: false, hasLabelCodec: true },
    plan: {
      id: 1,
      text: JSON.stringify(setsOf(...sets)),
      topic: 'web',
      targets: new Map(Object.entries(targets)),
      isFinal: false,
    },
  });
}

export async function run(...given: Parameters<typeof decode>) {
  const { shards, outcomes } = await decode(...given);
  const records = shards.flatMap(({ shard, batches }) => batches.flatMap((batch) => recordsOf(batch, shard)));
  return { ...(outcomes[0] as DecodedRequest), records, texts: records.map(({ text }) => text) };
}

/** Makes a batch without rules, and masks it as a leader does. */
export async function appended(sets: object[], writes: Write[], limits: Partial<StreamsLimits> = {}) {
  const { compressed, ...sizes } = (await decode([], writes)).shards[0]!.batches[0]!;
  const sent = { ...sizes, codec: Codec.zstdLabels, payload: compressed };
  const job = { batch: sent, sets: JSON.stringify(setsOf(...sets)), limits: { ...testLimits.records, ...limits } };
  const { batch = sent } = maskBatch(job);
  return { isChanged: batch !== sent, records: recordsOf({ ...batch, compressed: batch.payload }, 0) };
}
