/**
 * SearchShard on a simulated node. The call, the search pass, its shares and the listing of sealed segments are the server's.
 * Workers cannot open simulated files, so a stand-in reads a task's records from its replica, and every record is a hit.
 */
import { asBuffer } from '../../src/lib/base/byte-buffer.js';
import type { NodeId } from '../../src/lib/base/ids.js';
import { sleep } from '../../src/lib/base/ports/clock.js';
import { Codec } from '../../src/lib/base/ports/compressor.js';
import { shardName } from '../../src/lib/base/shards.js';
import type { Workers } from '../../src/lib/platform/worker-pool.js';
import { RecordReader } from '../../src/lib/records/reader.js';
import { requireStream } from '../../src/core/streams/index.js';
import type { NodeServiceParts } from '../../src/server/api/node-service.js';
import { localShard } from '../../src/services/query/common/local-shard.js';
import { Peers, type ShareOutcome, type SharingRule } from '../../src/services/query/common/peers.js';
import { allTime, type EncodedHit, type QueryBatch, type SeqRange } from '../../src/services/query/common/records.js';
import { jointRangesOf, type SearchIndex } from '../../src/services/query/common/segments.js';
import { noSearchStats } from '../../src/services/query/common/shard-search.js';
import { overlap, rangeOfBatches } from '../../src/services/query/common/spans.js';
import { wantedRangesOf } from '../../src/services/query/common/wanted-records.js';
import { LocalSearches } from '../../src/services/query/fan-out/local-searches.js';
import { combined } from '../../src/services/query/index/combined-segments.js';
import { sealedViewOf } from '../../src/services/query/index/sealed-view.js';
import type { ScanInput, ScanOutput } from '../../src/services/query/scan/batch-scan.js';
import { packHits, unpackBatches } from '../../src/services/query/scan/packing.js';
import type { SegmentsInput, SegmentsOutput, SegmentWork } from '../../src/services/query/scan/segment-search.js';
import type { SearchService } from '../../src/services/query/search-service.js';
import { planTask, scanTask } from '../../src/services/query/shard/pool-tasks.js';
import { Searcher } from '../../src/services/query/shard/searcher.js';
import type { RandomStream } from '../engine/random.js';
import { SimulatedCompressor } from '../simulated-compressor.js';

/** Every search of several sealed segments is large. */
const rule: SharingRule = { blocksMin: 1, largeMs: 1, shareMsMax: 100, graceMs: 100 };
const slowTask = { chance: 0.03, ms: 1500 };

export function startShardSearch(
  node: NodeServiceParts,
  random: RandomStream,
  count: (what: string) => void,
): SearchService {
  class CountedPeers extends Peers {
    override note(nodeId: NodeId, outcome: ShareOutcome): void {
      super.note(nodeId, outcome);
      count(`shares of searches ${outcome}`);
    }
  }
  const parts = { ...node, workers: new StandInWorkers(node, random) };
  const index: SearchIndex = {
    async segmentsOf(view, scope) {
      const replica = node.services.router.replicaOfStream(view.name);
      return combined({ replica, view, sealed: sealedViewOf(replica, view) }, scope, []);
    },
    jointSegmentsOf: () => Promise.reject(new Error('a simulated search has one shard')),
    discard(): void {},
  };
  const peers = new CountedPeers(node, rule);
  const local = new LocalSearches(parts, new Searcher({ ...parts, index, clock: node.environment.clock }), peers);
  const methods: Pick<SearchService['methods'], 'searchShard'> = { searchShard: (...call) => local.serve(...call) };
  return {
    methods: methods as SearchService['methods'],
    index,
    peers,
    purge: () => ({ isDone: true, waitsFor: '' }),
    stop: () => Promise.resolve(),
  };
}

class StandInWorkers implements Workers {
  readonly #node: NodeServiceParts;
  readonly #random: RandomStream;
  readonly #compressor: SimulatedCompressor;

  constructor(node: NodeServiceParts, random: RandomStream) {
    this.#node = node;
    this.#random = random;
    this.#compressor = new SimulatedCompressor(node.environment.clock);
  }

  readonly run: Workers['run'] = async ({ name }, input, _moved, signal = new AbortController().signal) => {
    // Parsed queries are cached in the process, so this must take no simulated time.
    if (name === planTask.name) return { query: { type: 'log', selector: [], stages: [] }, topics: [] } as never;
    const output =
      name === scanTask.name ? this.#scan(input as ScanInput) : this.#search(input as SegmentsInput, signal);
    const found = await output;
    const ms = this.#random.chance(slowTask.chance) ? slowTask.ms : this.#random.integer(1, 30);
    await sleep(this.#node.environment.clock, ms, signal);
    return found as never;
  };

  async #scan({ batches, range }: ScanInput): Promise<ScanOutput> {
    return { ...outputOf(await this.#hitsIn(unpackBatches(batches), range)), elapsedMs: 1 };
  }

  /** Searches the first segment of the task. */
  async #search({ topic, shard, works, range }: SegmentsInput, signal: AbortSignal): Promise<SegmentsOutput> {
    const name = shardName(topic, shard);
    const replica = this.#node.services.router.replicaOfStream(name);
    const local = localShard(replica, requireStream(replica.machine, name).id);
    const { segment, wanted = wantedRangesOf(segment, range) } = works[0] as SegmentWork;
    const hits: EncodedHit[] = [];
    for (const { fromSeq: firstSeq, toSeq } of jointRangesOf(wanted)) {
      for (let fromSeq = firstSeq; fromSeq < toSeq;) {
        const batches = await local.load({ fromSeq, toSeq }, 2 ** 20, { signal });
        hits.push(...(await this.#hitsIn(batches, { fromSeq, toSeq })));
        fromSeq = rangeOfBatches(batches).toSeq;
      }
    }
    return {
      type: 'searched',
      begun: 1,
      ruledOut: 0,
      left: [],
      missing: undefined,
      work: noSearchStats,
      time: allTime,
      ...outputOf(hits),
    };
  }

  /** A hit's bytes are the record's value. */
  async #hitsIn(batches: readonly QueryBatch[], range: SeqRange): Promise<EncodedHit[]> {
    const hits: EncodedHit[] = [];
    for (const batch of batches) {
      const { firstSeq, codec, payload, uncompressedBytes, recordCount } = batch;
      const content = asBuffer(await this.#compressor.decompress(codec, payload, uncompressedBytes));
      const reader = new RecordReader().open(content, codec === Codec.zstdLabels, recordCount);
      const { fromSeq, toSeq } = overlap(range, rangeOfBatches([batch]));
      while (reader.next()) {
        reader.enter();
        const seq = firstSeq + reader.index;
        if (seq >= fromSeq && seq < toSeq)
          hits.push({ timeNanos: 0n, seq, bytes: content.subarray(reader.valueStart, reader.valueEnd) });
      }
    }
    return hits;
  }
}

function outputOf(hits: readonly EncodedHit[]): Omit<ScanOutput, 'elapsedMs'> {
  return { hits: packHits(hits), restFromSeqs: Float64Array.of(Infinity), partial: new Uint8Array(0) };
}
