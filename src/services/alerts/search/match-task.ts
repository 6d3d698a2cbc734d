/** Runs the log queries of many rules on the same batches, in a worker. Each batch is decompressed once. */
import { getHeapStatistics } from 'node:v8';
import { isLogboomError } from '../../../lib/base/errors.js';
import type { AlertSample } from '../../../lib/proto/generated/logboom/v1/alerts.js';
import type { QueryBatch, PipelineEntry, QueryPipeline, RecordView } from '../../query/common/records.js';
import { Candidates, pipelineOf } from '../../query/for-tasks.js';
import { cutText } from '../common/labels.js';
import { alertLimits } from '../common/limits.js';
import type { LabelSet } from '../common/ports.js';
import type { RuleMatches, ScannedRule } from '../common/queries.js';
import type { MatchInput, MatchOutput } from './pages.js';

/** After this time the task stops at the end of the current batch, so that users' queries can run. */
const timeSliceMs = 100;

/**
 * Rules have their own cache of compiled queries, because a thousand rules would thrash the small cache of search on
 * each page.
 */
const pipelines = new Map<string, QueryPipeline>();

function compiled(expr: string): QueryPipeline {
  const pipeline = pipelines.get(expr) ?? pipelineOf(expr);
  pipelines.set(expr, pipeline);
  return pipeline;
}

function clearCacheIfFull(): void {
  const { used_heap_size: used, heap_size_limit: limit } = getHeapStatistics();
  if (used > limit / 3 || pipelines.size > 2 * alertLimits.rules) pipelines.clear();
}

export function matchBatches(input: MatchInput): MatchOutput {
  clearCacheIfFull();
  const matchers = input.rules.map((rule) => new RuleMatcher(rule, input));
  const startMs = performance.now();
  let nextSeq = input.range.fromSeq;
  for (const batch of input.batches) {
    let bytes: Buffer | undefined;
    for (const matcher of matchers) bytes = matcher.scan(batch, bytes);
    nextSeq = Math.min(input.range.toSeq, batch.firstSeq + batch.recordCount);
    if (nextSeq === input.range.toSeq || performance.now() - startMs > timeSliceMs) break;
  }
  return { nextSeq, results: matchers.map((matcher) => matcher.result) };
}

interface Group {
  readonly labels: LabelSet | undefined;
  readonly samples: AlertSample[];
  count: number;
  fromMs: number;
  toMs: number;
}

class RuleMatcher {
  readonly #rule: ScannedRule;
  readonly #input: MatchInput;
  readonly #groups = new Map<string, Group>();
  #candidates: Candidates | undefined;
  #problem: string | undefined;

  constructor(rule: ScannedRule, input: MatchInput) {
    this.#rule = rule;
    this.#input = input;
  }

  get result(): readonly RuleMatches[] | { readonly problem: string } {
    return this.#problem === undefined ? [...this.#groups.values()] : { problem: this.#problem };
  }

  /** Takes and returns the decompressed batch, so that only the first rule decompresses it. */
  scan(batch: QueryBatch, bytes: Buffer | undefined): Buffer | undefined {
    if (this.#problem !== undefined) return bytes;
    try {
      const pipeline = compiled(this.#rule.expr);
      const candidates = (this.#candidates ??= new Candidates(
        this.#input.topic,
        pipeline.requirements,
        this.#input.range,
      ));
      for (candidates.open(batch, bytes); candidates.next();) this.#match(pipeline, candidates.reader);
      return candidates.reader.bytes;
    } catch (error) {
      if (!isLogboomError(error)) throw error;
      this.#problem = error.message;
      return undefined;
    }
  }

  /** A record that is too large for the query counts as an overflow. As an error it would hold up the rule for good. */
  #match(pipeline: QueryPipeline, record: RecordView): void {
    try {
      const entry = pipeline.run(record);
      if (entry === undefined) return;
      const { by, matchesMax } = this.#rule;
      const key = by.length === 0 ? '[]' : JSON.stringify(by.map((name) => entry.label(name)));
      this.#add(this.#groups.has(key) || this.#groups.size < matchesMax ? key : '', record, entry);
    } catch (error) {
      if (!isLogboomError(error, 'QUERY_FAILED')) throw error;
      this.#add('', record, undefined);
    }
  }

  #add(key: string, record: RecordView, entry: PipelineEntry | undefined): void {
    const timeUnixMs = Number(record.timeNanos() / 1_000_000n);
    let group = this.#groups.get(key);
    if (group === undefined) {
      const labels = key === '' || entry === undefined ? undefined : this.#labelsOf(entry);
      group = { labels, samples: [], count: 0, fromMs: timeUnixMs, toMs: timeUnixMs };
      this.#groups.set(key, group);
    }
    group.count += 1;
    group.fromMs = Math.min(group.fromMs, timeUnixMs);
    group.toMs = Math.max(group.toMs, timeUnixMs);
    if (group.samples.length === alertLimits.samples) return;
    const { topic, shard } = this.#input;
    group.samples.push({
      topic,
      shard,
      seq: record.seq,
      timeUnixMs,
      line: cutText(entry?.line() ?? '', alertLimits.sampleBytes),
    });
  }

  /**
   * Returns the labels for the templates: first those that the templates name, then the source's, up to the size
   * limit.
   */
  #labelsOf(entry: PipelineEntry): LabelSet {
    const { by, wanted } = this.#rule;
    const labels: [string, string][] = [];
    let left: number = alertLimits.labelBytes;
    for (const name of new Set([...by, ...wanted, ...entry.fields().labels.keys()])) {
      const value = cutText(entry.label(name), Math.max(0, Math.min(alertLimits.sampleBytes, left - name.length)));
      if (value === '') continue;
      labels.push([name, value]);
      left -= name.length + Buffer.byteLength(value);
    }
    return Object.fromEntries(labels);
  }
}
