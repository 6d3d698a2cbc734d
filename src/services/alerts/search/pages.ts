/** Scans a shard through `Read`. The node and the simulator differ only in their `MatchBatches` function. */
import { encodePageToken } from '../../../core/streams/index.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { asSeq } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { shardIndexOf, topicOfStream } from '../../../lib/base/shards.js';
import type { Api } from '../../../server/api/api.js';
import type { QueryBatch, SeqRange } from '../../query/common/records.js';
import { acceptCodecs, sliceOf } from '../../query/follow/pages.js';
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

export function pageScanner(parts: PageParts, match: MatchBatches): AlertQueries['scan'] {
  return async (request, signal) => {
    const { stream, from, end, rules } = request;
    // Unlike a seq, a token stays valid across a restore for as long as its records are the same.
    const position = { direction: 'forward', seq: asSeq(from.seq), boundSeq: asSeq(0) } as const;
    const pageToken = encodePageToken({ name: stream, epoch: from.epoch }, position, parts.environment.crc32);
    const limit = Math.max(1, Math.min(end.seq - from.seq, parts.configuration.limits.pageRecords));
    const read = { stream, pageToken, limit, maxBytes: pageBytes, acceptCodecs, wholeBatches: true };
    const page = await parts.api
      .call('Read', read, { authorization: parts.authorization(), signal })
      .catch((error: unknown) => skipped(request, error));
    if ('position' in page) return page;
    const epoch = requireListed(end, page.streamEpoch);
    const batches = page.batches.map(sliceOf);
    const range = { fromSeq: from.seq, toSeq: Math.min(end.seq, batches.at(-1)?.window.toSeq ?? 0) };
    if (range.toSeq <= from.seq) {
      if (from.seq < end.seq) throw new Error(`it has no record ${from.seq} yet`);
      return { position: { epoch, seq: from.seq }, missed: 0, results: [] };
    }
    const input = { topic: topicOfStream(stream), shard: shardIndexOf(stream), batches, range, rules };
    const { nextSeq, results } = await match(input, signal);
    return { position: { epoch, seq: nextSeq }, missed: 0, results };
  };
}

/** Skips the records that are gone, and rethrows any other error. */
function skipped({ from, end }: RuleScanRequest, error: unknown): RuleScan {
  if (!isLogboomError(error, 'RECORD_TRIMMED') && !isLogboomError(error, 'STREAM_EPOCH_MISMATCH')) throw error;
  const { facts } = error;
  const epoch = requireListed(end, Number(facts['stream_epoch']));
  // The stream was restored from a snapshot that ends before the position, or deleted and created again.
  if (error.reason === 'STREAM_EPOCH_MISMATCH')
    return { position: { epoch, seq: Number(facts['fork_seq'] ?? 0) }, missed: 0, results: [] };
  const seq = Number(facts['first_seq']);
  return { position: { epoch, seq }, missed: seq - from.seq, results: [] };
}

function requireListed(end: RulePosition, epoch: number): number {
  if (epoch !== end.epoch) throw new Error('it was created again after it was listed');
  return epoch;
}

export function erasedLsnReader({ api, authorization }: PageParts): AlertQueries['erasedLsn'] {
  return async (name, signal) =>
    (await api.call('GetStream', { name }, { authorization: authorization(), signal })).stream?.erasedLsn ?? 0;
}

/**
 * Returns the text of one record as the query shows it. The text is empty if the record is gone, or if another record
 * has its seq.
 */
export async function readLine(
  { api, authorization }: PageParts,
  match: MatchBatches,
  { query, stream, seq, timeUnixMs }: { query: string; stream: string; seq: number; timeUnixMs: number },
  signal: AbortSignal,
): Promise<string> {
  const request = { stream, fromSeq: seq, limit: 1, acceptCodecs, wholeBatches: true };
  const page = await api.call('Read', request, { authorization: authorization(), signal }).catch((error: unknown) => {
    if (!isLogboomError(error) || error.retryable) throw error;
  });
  if (page === undefined || page.batches.length === 0) return '';
  const rules = [{ expr: query, by: [], wanted: [], matchesMax: alertLimits.samples }];
  const place = { topic: topicOfStream(stream), shard: shardIndexOf(stream), range: { fromSeq: seq, toSeq: seq + 1 } };
  const [result = []] = (await match({ ...place, batches: page.batches.map(sliceOf), rules }, signal)).results;
  const sample = 'problem' in result ? undefined : result[0]?.samples[0];
  return sample?.timeUnixMs === timeUnixMs ? sample.line : '';
}
