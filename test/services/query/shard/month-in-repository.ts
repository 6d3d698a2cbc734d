/** Segments of the benchmarks' month, in their real size, behind a node's cold cache and a repository that counts. */
import { readFileSync, writeFileSync } from 'node:fs';
import { crc32 } from '@node-rs/crc32';
import { madeUpLogs } from '../../../../bench/corpus/made-up.js';
import { Company, dayMs, type Subjects } from '../../../../bench/month/company.js';
import type { StreamView } from '../../../../src/core/streams/index.js';
import { ByteBuffer } from '../../../../src/lib/base/byte-buffer.js';
import { Codec } from '../../../../src/lib/base/ports/compressor.js';
import { weightOf, type PlacedSegment } from '../../../../src/lib/base/ports/segment-codec.js';
import { RecordSetWriter, writeLabels, writeTimestamp } from '../../../../src/lib/records/writer.js';
import { allTime } from '../../../../src/services/query/common/records.js';
import type { SearchIndex, SearchSegment } from '../../../../src/services/query/common/segments.js';
import type { LocalShard, ShardResult, ShardSearch } from '../../../../src/services/query/common/shard-search.js';
import { compileText } from '../../../../src/services/query/language/compile.js';
import type { LeafRange } from '../../../../src/services/query/metrics/push-down.js';
import { SampleTable } from '../../../../src/services/query/metrics/sample-table.js';
import { mergeSamplesTask } from '../../../../src/services/query/metrics/tasks.js';
import type { SegmentsInput } from '../../../../src/services/query/scan/segment-search.js';
import { scanTasks, searchSegmentsTask } from '../../../../src/services/query/scan/tasks.js';
import type { WholeBatch } from '../../../../src/services/query/segment/batch-facts.js';
import { encodeSegment } from '../../../../src/services/query/segment/write/encode.js';
import { Searcher } from '../../../../src/services/query/shard/searcher.js';
import { signal, type ColdBench } from '../../../core/partition/segments/cold-bench.js';
import { SeededRandom } from '../../../integration/support/random.js';
import { inlineWorkers } from '../../../support/query.js';
import { alone } from './alone.js';

export const endMs = 20_800 * dayMs;

/** The counts of requests depend on the lines, so these are the same whatever logs the benchmarks are given. */
const pieces = [...madeUpLogs(4_500_000, new SeededRandom(1))].sort((a, b) => a.service.localeCompare(b.service, 'en'));

/** Returns a company that has written this share of a month of 10 GB. */
function companyAt(share: number, seed: number): Company {
  const company = new Company({ bytes: 1e10, seed, endMs }, pieces);
  company.bytes = share * 1e10;
  return company;
}

/** Returns values of an earlier week, which the segments mostly lack. */
export function earlierSubjects(seed: number): Subjects {
  const company = companyAt(0.2, seed);
  company.pushes().next();
  return company.subjects;
}

/** The jobs' lines get such a number too, because the first keys of a counter rule no block out. */
export const invoiceOf = (seq: number): string => `INV-20261130-${String(seq).padStart(9, '0')}`;

interface Push {
  readonly streams: readonly { stream: Record<string, string>; values: readonly [nanos: string, line: string][] }[];
}

function batchOf(firstSeq: number, body: string): WholeBatch {
  const writer = new RecordSetWriter(body.length);
  const fields = new ByteBuffer(16);
  for (const { stream, values } of (JSON.parse(body) as Push).streams) {
    const labels = new ByteBuffer(256);
    writeLabels(labels, Object.entries(stream));
    const labelSet = writer.labelSet(labels.written, stream['pod']);
    for (const [nanos, line] of values) {
      const text = stream['namespace'] === 'jobs' ? `${line} ref=${invoiceOf(firstSeq + writer.recordCount)}` : line;
      fields.length = 0;
      writeTimestamp(fields, BigInt(nanos));
      writer.writeText(labelSet, text, Buffer.byteLength(text), fields);
    }
  }
  const { payload: content, recordCount } = writer;
  const sizes = { uncompressedBytes: content.length, storedBytes: content.length, contentCrc: crc32(content) };
  const place = { firstSeq, recordCount, lsn: firstSeq + 1, appendTimeMs: endMs };
  return { content, facts: { ...place, ...sizes, codec: Codec.zstdLabels, producer: undefined } };
}

export interface Month {
  readonly segments: readonly SearchSegment[];
  /** The last segment has these. */
  readonly subjects: Subjects;
}

export function writeMonth(folder: string, count: number): Month {
  const company = companyAt(0.4, 1);
  const pushes = company.pushes();
  let seq = 0;
  const segments = Array.from({ length: count }, (_, id): SearchSegment => {
    const batches: WholeBatch[] = [];
    for (let weight = 0; weight < 28 * 2 ** 20;) {
      const batch = batchOf(seq, pushes.next().value as string);
      batches.push(batch);
      seq += batch.facts.recordCount;
      weight += weightOf(batch.facts);
    }
    const options = { topic: 'logs', blockBytes: 896 * 2 ** 10, textlessWeightMin: Infinity, nameOf: () => `${id}-` };
    const { facts, bytes } = encodeSegment(batches, options);
    const path = `${folder}/${id}-month.seg`;
    writeFileSync(path, bytes);
    return { ...facts, path, isSealed: true };
  });
  return { segments, subjects: company.subjects };
}

const workers = inlineWorkers([
  // Without a time limit, the requests do not depend on the machine's speed.
  { ...searchSegmentsTask, run: (input: SegmentsInput) => searchSegmentsTask.run({ ...input, budgetMs: Infinity }) },
  ...scanTasks,
  mergeSamplesTask,
]);
const limits = { series: 1000, resultBytes: 2 ** 24 };

export const lines = (typed: string): ShardSearch => ({
  type: 'hits',
  query: compileText(typed).query,
  time: allTime,
  direction: 'backward',
  limit: 100,
  bytesMax: 1e9,
});

const stepNanos = 6n * 3600n * 10n ** 9n;
const graph = (query: string): ShardSearch => ({
  type: 'samples',
  query,
  leaf: 0,
  steps: { firstNanos: BigInt(endMs - 30 * dayMs) * 10n ** 6n + stepNanos, stepNanos, count: 120 },
});
export const count = (typed: string, by: string): ShardSearch =>
  graph(`sum by (${by}) (count_over_time(${compileText(typed).query} [6h]))`);

export function answerOf({ hits, partial }: ShardResult) {
  const table = new SampleTable({ operation: 'count_over_time' } as LeafRange, limits);
  table.addPartial(partial);
  const series = table.labelSets().map(({ key }) => key);
  return { seqs: hits.map(({ seq }) => seq), series: series.sort(), samples: table.states.map(String).sort() };
}

export class MonthInRepository {
  readonly placed: readonly PlacedSegment[];
  readonly #segments: readonly SearchSegment[];
  readonly #bench: ColdBench;

  constructor({ segments }: Pick<Month, 'segments'>, bench: ColdBench) {
    this.#segments = segments;
    this.#bench = bench;
    this.placed = segments.map(({ path }, id) => bench.put(id, readFileSync(path)));
  }

  search(search: ShardSearch, from: 'disk' | 'repository'): Promise<ShardResult> {
    const segments = this.#segments;
    const { cold, clock } = this.#bench;
    const range = { fromSeq: 0, toSeq: segments.at(-1)!.toSeq };
    const shard: LocalShard = {
      stream: () => ({ name: 'logs', firstSeq: 0, nextSeq: range.toSeq }) as StreamView,
      load: () => Promise.reject(new Error('the search has fallen back to batches')),
      rangeOfSealed: () => undefined,
      lostIn: () => undefined,
      archivedAt: (seq) => {
        const id = segments.findIndex(({ toSeq }) => seq < toSeq);
        const placed = this.placed[id]!;
        return {
          ...segments[id]!,
          fileBytes: placed.fileBytes,
          isLocal: from === 'disk',
          ranges: (ranges, options) => cold.ranges(placed, ranges, options),
          reserve: (bytes) => cold.reserve(bytes, signal),
          repair: () => cold.repair(placed, signal),
        };
      },
    };
    const index = { segmentsOf: () => Promise.resolve(segments) } as unknown as SearchIndex;
    const searcher = new Searcher({ workers, index, clock, configuration: { query: { threads: 1, ...limits } } });
    return searcher.search(alone(shard, range), search, { signal, onProgress() {} });
  }
}
