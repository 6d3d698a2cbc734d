/** A stand-in for search that knows the profile's rules. It reads through the node's API, and scans with the server's own code. */
import { isLogboomError } from '../../src/lib/base/errors.js';
import { shardIndexOf, shardName } from '../../src/lib/base/shards.js';
import type { Stream } from '../../src/lib/proto/generated/logboom/v1/streams.js';
import type { AlertPorts } from '../../src/services/alerts/alerts.js';
import type {
  AlertQueries,
  RuleMatches,
  RulePosition,
  RulePlan,
  ShardEnds,
} from '../../src/services/alerts/common/queries.js';
import { shardQueries, type MatchBatches, type MatchInput } from '../../src/services/alerts/search/pages.js';
import { replaySeries } from '../../src/services/alerts/search/replay.js';
import { acceptCodecs, sliceOf } from '../../src/services/query/follow/pages.js';
import { valuesOf } from '../clients/records.js';
import type { MatchingRecord } from './match-book.js';
import {
  kindOf,
  levelTopic,
  logRules,
  logTopics,
  metricRule,
  recordingRule,
  seriesName,
  type LogRule,
} from './rules.js';

export interface QueryWatcher {
  read(rule: LogRule, record: MatchingRecord): void;
  /** If so, a series lasts from the append time of its record to that of the next. Otherwise only the present is known. */
  readonly hasTrueClocks: boolean;
  /** Answers the earliest time at which any node has seen the series, which stands for the time of its records. */
  seen(series: string, atMs: number): number;
}

type Parts = Parameters<AlertPorts['queries']>[0];

/** As a search times out on a leader that hangs. */
const answerWithinMs = 4000;
/** A scan ends early, like one that has used up its turn in a worker. */
const batchesMax = 8;

export function simulatedQueries(parts: Parts, watcher: QueryWatcher): AlertQueries {
  const match: MatchBatches = (input) => Promise.resolve(matchBatches(input, watcher));
  const levels = new Map<string, number[]>();
  /** Returns the series at a time, as far as the records that are stored now tell. */
  const readLevels = async (signal: AbortSignal): Promise<(timeMs: number) => string[]> => {
    const { ends, gaps } = await listShards(parts, [levelTopic], signal);
    if (gaps[0] !== undefined) throw gaps[0].error;
    for (const [stream, { seq }] of watcher.hasTrueClocks ? ends : []) {
      const timesMs = levels.get(stream) ?? [];
      levels.set(stream, timesMs);
      await readAppendTimes(parts, { stream, timesMs, endSeq: seq }, signal);
    }
    return (timeMs) =>
      [...ends].flatMap(([stream, { seq }]) => {
        const records =
          levels
            .get(stream)
            ?.slice(0, seq)
            .filter((appendedMs) => appendedMs <= timeMs).length ?? seq;
        return records % 2 === 1 ? seriesName(shardIndexOf(stream), records) : [];
      });
  };
  return {
    plan: (exprs) => Promise.resolve(exprs.map((expr) => ({ ...planOf(expr), selectors: [], pitfalls: [] }))),
    narrow: (exprs, topics) => Promise.resolve(exprs.map(() => [...topics])),
    listShards: (topics, signal) => listShards(parts, topics ?? logTopics, signal),
    ...shardQueries(parts, match),
    async evaluate({ expr, atMs }, { signal }) {
      const names = (await readLevels(signal))(atMs);
      if (expr === recordingRule.expr) {
        // As with late lines, each evaluation of one time gives another value.
        const value = parts.environment.clock.wallMs();
        const all = [{}, ...names.map((series) => ({ series }))];
        return { topics: [levelTopic], series: all.map((labels) => ({ labels, value })) };
      }
      for (const name of names) watcher.seen(name, atMs);
      return { topics: [levelTopic], series: names.map((series) => ({ labels: { series }, value: 1 })) };
    },
    async replay(request, { signal }) {
      const { fromMs, toMs, stepMs } = request;
      const steps = Array.from({ length: 1 + (toMs - fromMs) / stepMs }, (_, index) => fromMs + index * stepMs);
      const seriesAt = await readLevels(signal);
      const series = [...new Set(steps.flatMap(seriesAt))].map((value) => {
        const sinceMs = watcher.hasTrueClocks ? fromMs : watcher.seen(value, toMs);
        const timesUnixMs = steps.filter((timeMs) => timeMs >= sinceMs && seriesAt(timeMs).includes(value));
        return { labels: [{ key: 'series', value }], timesUnixMs, values: timesUnixMs.map(() => 1) };
      });
      return replaySeries(series, request);
    },
    samples(query) {
      const [, shard, records] = /series="(\d+)\.(\d+)"/.exec(query) ?? [];
      const sample = { topic: levelTopic, shard: Number(shard), seq: Number(records) - 1, timeUnixMs: 0 };
      return Promise.resolve(shard === undefined ? [] : [{ ...sample, line: 'level' }]);
    },
  };
}

/** Completes `timesMs`, which has the append time of each seq. */
async function readAppendTimes(
  parts: Parts,
  { stream, timesMs, endSeq }: { stream: string; timesMs: number[]; endSeq: number },
  signal: AbortSignal,
): Promise<void> {
  while (timesMs.length < endSeq) {
    const context = { signal, deadlineUnixMs: parts.environment.clock.wallMs() + answerWithinMs };
    const request = { stream, fromSeq: timesMs.length, limit: 1, acceptCodecs, wholeBatches: true };
    const [batch] = (await parts.api.call('Read', request, context)).batches.map(sliceOf);
    if (batch === undefined) throw new Error(`${stream} has no record ${request.fromSeq} yet`);
    timesMs[batch.firstSeq] = batch.appendTimeMs;
  }
}

function planOf(expr: string): RulePlan {
  const topic = /topic="(\w+)"/.exec(expr)?.[1];
  return {
    kind: expr.startsWith(metricRule.expr) ? 'metric' : 'log',
    topics: topic === undefined ? [] : [topic],
    isOpen: topic === undefined,
    leaves: [{ query: expr, rangeMs: 0, offsetMs: 0 }],
    madeLabels: [],
  };
}

async function listShards(parts: Parts, topics: readonly string[], signal: AbortSignal): Promise<ShardEnds> {
  const ends = new Map<string, RulePosition>();
  const gaps: ShardEnds['gaps'][number][] = [];
  const get = async (topic: string, index: number): Promise<Stream | undefined> => {
    const context = { signal, deadlineUnixMs: parts.environment.clock.wallMs() + answerWithinMs };
    try {
      const { stream } = await parts.api.call('GetStream', { name: shardName(topic, index) }, context);
      if (stream !== undefined)
        ends.set(stream.name, {
          epoch: stream.epoch,
          seq: stream.nextSeq,
          lastAppendMs: stream.lastAppendUnixMs || undefined,
        });
      return stream;
    } catch (error) {
      signal.throwIfAborted();
      if (!isLogboomError(error, 'STREAM_NOT_FOUND')) gaps.push({ topic, error: error as Error });
      return undefined;
    }
  };
  await Promise.all(
    topics.map(async (topic) => {
      const { shardCount = 1 } = (await get(topic, 0)) ?? {};
      await Promise.all(Array.from({ length: shardCount - 1 }, (_, index) => get(topic, index + 1)));
    }),
  );
  return { ends, gaps };
}

function matchBatches(input: MatchInput, watcher: QueryWatcher): Awaited<ReturnType<MatchBatches>> {
  const { topic, shard, batches, range, rules } = input;
  const records = batches
    .slice(0, batchesMax)
    .flatMap((batch) =>
      valuesOf(batch).map((line, index) => ({
        ...{ topic, shard, line },
        ...{ seq: batch.firstSeq + index, timeUnixMs: batch.appendTimeMs },
      })),
    )
    .filter(({ seq }) => range.fromSeq <= seq && seq < range.toSeq);
  const results = rules.map(({ expr }) =>
    records.flatMap((sample): RuleMatches[] => {
      const { seq, line, timeUnixMs } = sample;
      const kind = kindOf(line);
      if (kind === undefined) return [];
      watcher.read(expr === logRules.Named ? 'Named' : 'Open', { stream: shardName(topic, shard), seq, kind });
      return [{ labels: { kind }, count: 1, fromMs: timeUnixMs, toMs: timeUnixMs, samples: [sample] }];
    }),
  );
  return { nextSeq: range.fromSeq + records.length, results };
}
