/**
 * A page token holds the position at which a log query continues. After its kind (token-bytes.ts) a token has: the
 * direction, a hash of the query's scope, the last hit's time, shard and seq, flags, and for each shard its name,
 * epoch, first seq and count of records, and with a flag its last erasure.
 */
import { createHash } from 'node:crypto';
import { requireDirection, type Direction } from '../../../core/streams/index.js';
import type { TimeRange } from '../common/records.js';
import type { HitKey } from '../common/shard-search.js';
import { shardOf, type PinnedShard } from './shards.js';
import { TokenReader, TokenWriter } from './token-bytes.js';
import { compareShards } from '../common/joint-seqs.js';

/** The parameters that all pages of a query share. */
export interface PageScope {
  readonly query: string;
  readonly topics: readonly string[];
  readonly time: TimeRange;
  readonly direction: Direction;
}

/** A position in the order of all hits. */
export interface PageKey extends HitKey {
  /** The shard's index among the query's shards. */
  readonly rank: number;
}

export interface PagePosition {
  /** The shards are sorted. A shard without further hits has an empty range. */
  readonly shards: readonly PinnedShard[];
  /** Some shards could not be pinned. */
  readonly isPartial: boolean;
  readonly last: PageKey;
}

const directions = ['forward', 'backward'] as const;
/** A token has no erasures while its shards have none, so nodes of earlier releases can read it. */
const flag = { isPartial: 1, hasErasures: 2 } as const;

export function encodeQueryPageToken(scope: PageScope, { shards, isPartial, last }: PagePosition): string {
  const writer = new TokenWriter('page');
  const time = BigInt.asUintN(64, last.timeNanos);
  writer.numbers(directions.indexOf(scope.direction), hashOf(scope));
  const hasErasures = shards.some(({ erasedLsn = 0 }) => erasedLsn > 0);
  const flags = (isPartial ? flag.isPartial : 0) | (hasErasures ? flag.hasErasures : 0);
  writer.numbers(Number(time >> 32n), Number(time & 0xffff_ffffn), last.rank, last.seq, flags);
  for (const { stream, epoch, firstSeq, nextSeq, erasedLsn = 0 } of shards) {
    writer.name(stream);
    writer.numbers(epoch, firstSeq, nextSeq - firstSeq);
    if (hasErasures) writer.numbers(erasedLsn);
  }
  return writer.finish();
}

/** @throws LogboomError PAGE_TOKEN_INVALID, PAGE_TOKEN_WRONG_DIRECTION */
export function decodeQueryPageToken(scope: PageScope, token: string): PagePosition {
  const reader = new TokenReader('page', token);
  requireDirection(directions[reader.number()], scope.direction);
  if (reader.number() !== hashOf(scope))
    throw reader.invalid('it belongs to another query, other topics or other times');
  const timeNanos = BigInt.asIntN(64, (BigInt(reader.number()) << 32n) | BigInt(reader.number()));
  const last = { timeNanos, rank: reader.number(), seq: reader.number() };
  const flags = reader.number();
  const isPartial = (flags & flag.isPartial) !== 0;
  const shards: PinnedShard[] = [];
  while (reader.hasMore) {
    const name = shardOf(reader.name());
    const epoch = reader.number();
    const firstSeq = reader.number();
    const nextSeq = firstSeq + reader.number();
    const before = shards.at(-1);
    if (!Number.isSafeInteger(nextSeq) || (before !== undefined && compareShards(before, name) >= 0)) {
      throw reader.invalid('its content is impossible');
    }
    const erasure = (flags & flag.hasErasures) === 0 ? {} : { erasedLsn: reader.number() };
    shards.push({ ...name, epoch, firstSeq, nextSeq, ...erasure });
  }
  return { shards, isPartial, last };
}

function hashOf({ query, topics, time }: PageScope): number {
  const scope = [query, [...new Set(topics)].toSorted(), String(time.startNanos), String(time.endNanos)];
  return createHash('sha256').update(JSON.stringify(scope)).digest().readUIntBE(0, 6);
}
