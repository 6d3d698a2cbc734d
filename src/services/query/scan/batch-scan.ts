/** Runs a pipeline on the records of stored batches. */
import type { QueryBatch, EncodedHit, PipelineEntry, SeqRange } from '../common/records.js';
import type { HitKey, HitsSearch } from '../common/shard-search.js';
import { isIn, shifted } from '../common/spans.js';
import type { RecordPlace } from '../records/batch-reader.js';
import { encodeHit } from '../records/hit.js';
import { Candidates } from './candidates.js';
import { pipelineOf } from './compiled.js';
import { compileSearch, type CompiledSearch, type SearchTaskInput } from './compiled-search.js';
import { TopHits, keyOrder } from './top-hits.js';
import { packHits, unpackBatches, type PackedBatches, type PackedHits } from './packing.js';
import { oneShard, shardAt } from '../common/joint-seqs.js';

export interface ScanInput extends SearchTaskInput {
  readonly batches: PackedBatches;
  /** The topic of each batch, if they differ. */
  readonly topics?: readonly string[] | undefined;
  readonly range: SeqRange;
  /** The current `TopHits.bound` of the search. */
  readonly bound?: HitKey | undefined;
}

export interface ScanOutput {
  readonly hits: PackedHits;
  /** The offsets at which a later page resumes: for each shard, the lowest seq of a possible hit that was left out. */
  readonly restFromSeqs: Float64Array;
  readonly partial: Uint8Array;
  readonly elapsedMs: number;
}

export function searchBatches(input: ScanInput): ScanOutput {
  const compiled = compileSearch(input);
  const startMs = performance.now();
  const found = input.search.type === 'hits' ? findHits(input, input.search, compiled) : collect(input, compiled);
  return {
    hits: packHits([]),
    restFromSeqs: new Float64Array(0),
    partial: new Uint8Array(0),
    ...found,
    elapsedMs: performance.now() - startMs,
  };
}

/** Opens each batch in turn, and yields its shard: the index in its topic, and the joint seq of its seq 0. */
function* openEach(
  input: ScanInput,
  candidates: Candidates,
  isBackward = false,
): Generator<{ shard: number; start: number }> {
  const { joint = oneShard(input.shard), topics } = input;
  const batches = [...unpackBatches(input.batches).entries()];
  for (const [index, batch] of isBackward ? batches.reverse() : batches) {
    const at = shardAt(joint, batch.firstSeq);
    const start = joint.starts[at] as number;
    candidates.reader.topic = topics?.[index] ?? input.topic;
    candidates.range = shifted(input.range, -start);
    candidates.open(start === 0 ? batch : { ...batch, firstSeq: batch.firstSeq - start });
    yield { shard: joint.indexes[at] as number, start };
  }
}

function collect(input: ScanInput, { pipeline, time, collector }: CompiledSearch): Partial<ScanOutput> {
  if (collector === undefined) return {};
  const candidates = new Candidates(input.topic, pipeline.requirements, input.range);
  const { reader } = candidates;
  for (const { shard } of openEach(input, candidates)) {
    while (candidates.next()) {
      const entry = isIn(reader.timeNanos(), time) ? pipeline.run(reader) : undefined;
      if (entry !== undefined) collector.add(entry, shard);
    }
  }
  return { partial: collector.finish() };
}

function findHits(input: ScanInput, search: HitsSearch, { pipeline, time }: CompiledSearch): Partial<ScanOutput> {
  const { after, direction, limit, bytesMax } = search;
  const order = keyOrder(direction);
  const page = new TopHits(search, input.bound, input.joint);
  const candidates = new Candidates(input.topic, pipeline.requirements, input.range);
  const { reader } = candidates;
  const key = { timeNanos: 0n, seq: 0 };
  // Times mostly rise from batch to batch: in this order the first ones fill the page, and its bound rules out the others' records.
  for (const { shard, start } of openEach(input, candidates, direction === 'backward')) {
    const matches: (HitKey & { readonly place: RecordPlace })[] = [];
    while (candidates.next()) {
      key.timeNanos = reader.timeNanos();
      key.seq = start + reader.seq;
      if (!isIn(key.timeNanos, time) || (after !== undefined && order(key, after) <= 0)) continue;
      if (page.bound !== undefined && order(key, page.bound) > 0) page.leaveOut(key.seq);
      else if (pipeline.run(reader) !== undefined)
        matches.push({ timeNanos: key.timeNanos, seq: key.seq, place: reader.place() });
    }
    // Running the pipeline again on the few matches that fit the page costs less than encoding every match.
    const hits: EncodedHit[] = [];
    let bytes = 0;
    for (const { place, seq } of matches.sort(order)) {
      if (hits.length === limit || bytes >= bytesMax) break;
      reader.returnTo(place);
      const hit = encodeHit(pipeline.run(reader) as PipelineEntry, shard, seq);
      hits.push(hit);
      bytes += hit.bytes.length;
    }
    for (const { seq } of matches.slice(hits.length)) page.leaveOut(seq);
    page.add(hits);
  }
  return { hits: packHits(page.settle()), restFromSeqs: page.restFromSeqs };
}

export interface FilterInput {
  readonly query: string;
  readonly topic: string;
  readonly shard: number;
  /** The batches must be consecutive. */
  readonly batches: readonly QueryBatch[];
  readonly range: SeqRange;
  readonly bytesMax: number;
}

export interface FilterOutput {
  /** The hits in seq order, up to the one that reaches `bytesMax`. */
  readonly hits: readonly EncodedHit[];
  /** The first record of the range that was not examined. */
  readonly nextSeq: number;
}

export function filterBatches({ query, topic, shard, batches, range, bytesMax }: FilterInput): FilterOutput {
  const pipeline = pipelineOf(query);
  const candidates = new Candidates(topic, pipeline.requirements, range);
  const { reader } = candidates;
  const hits: EncodedHit[] = [];
  let bytes = 0;
  let nextSeq = range.fromSeq;
  for (const batch of batches) {
    for (candidates.open(batch); candidates.next();) {
      const entry = pipeline.run(reader);
      if (entry === undefined) continue;
      const hit = encodeHit(entry, shard);
      hits.push(hit);
      bytes += hit.bytes.length;
      if (bytes >= bytesMax) return { hits, nextSeq: hit.seq + 1 };
    }
    nextSeq = Math.max(nextSeq, Math.min(range.toSeq, batch.firstSeq + batch.recordCount));
  }
  return { hits, nextSeq };
}
