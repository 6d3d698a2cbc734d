/** Scans a shard through `Read`. The node and the simulator differ only in their `MatchBatches` function. */
import { isLogboomError } from '../../../lib/base/errors.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { shardIndexOf, shardName, topicOfStream } from '../../../lib/base/shards.js';
import type { Api, RequestContext } from '../../../server/api/index.js';
import type { QueryBatch, SeqRange } from '../../query/common/records.js';
import {
  acceptCodecs,
  firstUnseenSeq,
  isUndone,
  lastAppendBefore,
  pageTokenAt,
  sliceOf,
} from '../../query/for-services.js';
import { alertLimits } from '../common/limits.js';
import type { AlertQueries, RulePosition, RuleScan, ScannedRule, RuleScanRequest } from '../common/queries.js';

export interface MatchInput {
  readonly topic: string;
  readonly shard: number;
  /** The batches are consecutive, and in their stored encoding. */
  readonly batches: readonly QueryBatch[];
  readonly range: SeqRange;
  readonly rules: readonly ScannedRule[];
}

export interface MatchOutput extends Pick<RuleScan, 'results'> {
  /** The first record that was not scanned. It may be before the end of the range, but not at its start. */
  readonly nextSeq: number;
}

export interface PageParts {
  readonly api: Api;
  readonly environment: Pick<Environment, 'crc32'>;
  readonly configuration: { readonly limits: { readonly pageRecords: number } };
  readonly authorization: () => string | undefined;
}

export type MatchBatches = (input: MatchInput, signal: AbortSignal) => Promise<MatchOutput>;

const pageBytes = 1024 * 1024;

function pageScanner(parts: PageParts, match: MatchBatches): AlertQueries['scan'] {
  return async (request, signal) => {
    const { stream, from, end, rules } = request;
    const pageToken = pageTokenAt({ ...from, stream }, parts.environment.crc32);
    const limit = Math.max(1, Math.min(end.seq - from.seq, parts.configuration.limits.pageRecords));
    const read = { stream, pageToken, limit, maxBytes: pageBytes, acceptCodecs, wholeBatches: true };
    const context = { authorization: parts.authorization(), signal };
    const page = await parts.api
      .call('Read', read, context)
      .catch((error: unknown) => moved(parts.api, request, error, context));
    if ('position' in page) return page;
    const epoch = requireListed(end, page.streamEpoch);
    const batches = page.batches.map(sliceOf);
    const range = { fromSeq: from.seq, toSeq: Math.min(end.seq, batches.at(-1)?.window.toSeq ?? 0) };
    if (range.toSeq <= from.seq) {
      if (from.seq < end.seq) throw new Error(`it has no record ${from.seq} yet`);
      return { position: from.seq === end.seq ? end : { epoch, seq: from.seq }, missed: 0, results: [] };
    }
    const input = { topic: topicOfStream(stream), shard: shardIndexOf(stream), batches, range, rules };
    const { nextSeq, results } = await match(input, signal);
    // The listing has times only if the feature level allows them.
    const lastAppendMs = end.lastAppendMs === undefined ? undefined : lastAppendBefore(batches, nextSeq);
    return { position: { epoch, seq: nextSeq, lastAppendMs }, missed: 0, results };
  };
}

/** Skips the records that are gone, goes back from those that were undone, and rethrows any other error. */
async function moved(
  api: Api,
  { stream, from, end }: RuleScanRequest,
  error: unknown,
  context: RequestContext,
): Promise<RuleScan> {
  const position = { ...from, stream };
  if (!isLogboomError(error) || (error.reason !== 'RECORD_TRIMMED' && !isUndone(position, error))) throw error;
  const { facts } = error;
  const epoch = requireListed(end, Number(facts['stream_epoch']));
  if (error.reason !== 'RECORD_TRIMMED')
    return { position: { epoch, seq: await firstUnseenSeq(api, position, error, context) }, missed: 0, results: [] };
  const seq = Number(facts['first_seq']);
  return { position: { epoch, seq }, missed: seq - from.seq, results: [] };
}

function requireListed(end: RulePosition, epoch: number): number {
  if (epoch !== end.epoch) throw new Error('it was created again after it was listed');
  return epoch;
}

/** Returns the queries that need no search. */
export function shardQueries(
  parts: PageParts,
  match: MatchBatches,
): Pick<AlertQueries, 'scan' | 'read' | 'shardState' | 'oldestMs'> {
  const { api, authorization } = parts;
  const readOne = (stream: string, fromSeq: number | undefined, signal: AbortSignal) =>
    api.call(
      'Read',
      { stream, fromSeq, limit: 1, acceptCodecs, wholeBatches: true },
      { authorization: authorization(), signal },
    );
  return {
    scan: pageScanner(parts, match),
    async read({ expr, wanted }, { topic, shard, seq, timeUnixMs }, signal) {
      const page = await readOne(shardName(topic, shard), seq, signal).catch((error: unknown) => {
        if (!isLogboomError(error) || error.retryable || signal.aborted) throw error;
      });
      if (page === undefined || page.batches.length === 0) return undefined;
      const rules = [{ expr, by: [], wanted, matchesMax: alertLimits.samples }];
      const place = { topic, shard, range: { fromSeq: seq, toSeq: seq + 1 } };
      const [result = []] = (await match({ ...place, batches: page.batches.map(sliceOf), rules }, signal)).results;
      const [found] = 'problem' in result ? [] : result;
      const [sample] = found?.samples ?? [];
      // In a topic that was created again, another record has the seq.
      return sample?.timeUnixMs === timeUnixMs ? { line: sample.line, labels: found?.labels ?? {} } : undefined;
    },
    async shardState(name, signal) {
      const answer = await api
        .call('GetStream', { name }, { authorization: authorization(), signal })
        .catch((error: unknown) => {
          if (!isLogboomError(error, 'STREAM_NOT_FOUND')) throw error;
        });
      if (answer?.stream === undefined) return undefined;
      const { epoch, createdUnixMs: createdMs, firstSeq, erasedLsn = 0, shardCount, config } = answer.stream;
      const { retentionAgeMs = 0, retentionBytes = 0 } = config ?? {};
      return { epoch, createdMs, firstSeq, erasedLsn, shardCount, retentionAgeMs, retentionBytes };
    },
    oldestMs: async (stream, signal) =>
      (await readOne(stream, undefined, signal)).batches.map(sliceOf)[0]?.appendTimeMs,
  };
}
