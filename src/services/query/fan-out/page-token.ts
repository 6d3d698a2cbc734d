/**
 * A page token holds the position at which a log query continues. After its kind (token-bytes.ts) a token has: the
 * direction, a hash of the query's scope, the last hit's time, shard and seq, flags, and for each shard its name,
 * epoch, first seq and count of records, by the kind its last append time, and with a flag its last erasure.
 *
 * A page with a time budget adds its progress after the flags: see `writeProgress`.
 */
import { createHash } from 'node:crypto';
import { requireDirection, type Direction } from '../../../core/streams/index.js';
import type { SeqRange, TimeRange } from '../common/records.js';
import { heldHitsMax, type HitKey } from '../common/shard-search.js';
import { shardOf, shardsMax, type PinnedShard } from './shards.js';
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

/** A backlog has every hit that is yet to be returned, up to a key called its horizon. So a page reads nothing else. */
export interface Backlog {
  /** The ascending ranges of each shard, by its rank. */
  readonly unsearched: readonly (readonly SeqRange[])[];
  /** The hits that were found, but that an unsearched record may precede. */
  readonly held: readonly PageKey[];
  /** The horizon is undefined if the backlog holds to the end of the query. */
  readonly horizon: PageKey | undefined;
}

export interface PageProgress {
  readonly recordsTotal: number;
  readonly recordsLeft: number;
  readonly backlog: Backlog | undefined;
  /** The page has dropped most of its hits, so the next one ignores its budget. */
  readonly needsOvertime?: boolean | undefined;
}

interface PagePosition {
  /** The shards are sorted. A shard without further hits has an empty range. */
  readonly shards: readonly PinnedShard[];
  /** Some shards could not be pinned, or were given up. */
  readonly isPartial: boolean;
  readonly last: PageKey;
  /** Only pages with a time budget have this. */
  readonly progress?: PageProgress | undefined;
}

/** The first page has no `last`. */
export type PageStart = Omit<PagePosition, 'last'> & Partial<PagePosition>;

const directions = ['forward', 'backward'] as const;
const flag = {
  isPartial: 1,
  /** A token has no erasures while its shards have none, so nodes of earlier releases can read it. */
  hasErasures: 2,
  hasProgress: 4,
  /** The page has ended before seq 0, and a token cannot hold the number -1. */
  isBeforeShard: 8,
  needsOvertime: 16,
} as const;

export function encodeQueryPageToken(scope: PageScope, { shards, isPartial, last, progress }: PagePosition): string {
  const writer = new TokenWriter('page', shards);
  writer.numbers(directions.indexOf(scope.direction), hashOf(scope, progress !== undefined));
  const hasErasures = shards.some(({ erasedLsn = 0 }) => erasedLsn > 0);
  const flags =
    (isPartial ? flag.isPartial : 0) |
    (hasErasures ? flag.hasErasures : 0) |
    (progress === undefined ? 0 : flag.hasProgress) |
    (progress?.needsOvertime ? flag.needsOvertime : 0) |
    (last.seq < 0 ? flag.isBeforeShard : 0);
  writeKey(writer, { ...last, seq: Math.max(0, last.seq) });
  writer.numbers(flags);
  if (progress !== undefined) writeProgress(writer, progress);
  for (const { stream, epoch, firstSeq, nextSeq, lastAppendMs, erasedLsn = 0 } of shards) {
    writer.name(stream);
    writer.numbers(epoch, firstSeq, nextSeq - firstSeq);
    writer.appendTime(lastAppendMs);
    if (hasErasures) writer.numbers(erasedLsn);
  }
  return writer.finish();
}

/** @throws LogboomError PAGE_TOKEN_INVALID, PAGE_TOKEN_WRONG_DIRECTION */
export function decodeQueryPageToken(scope: PageScope, token: string): PagePosition {
  const reader = new TokenReader('page', token);
  requireDirection(directions[reader.number()], scope.direction);
  const hash = reader.number();
  const key = readKey(reader);
  const flags = reader.number();
  const hasProgress = (flags & flag.hasProgress) !== 0;
  if (hash !== hashOf(scope, hasProgress))
    throw reader.invalid('it belongs to another query, other topics or other times');
  const last = (flags & flag.isBeforeShard) === 0 ? key : { ...key, seq: -1 };
  const needsOvertime = (flags & flag.needsOvertime) !== 0;
  const progress = hasProgress ? { ...readProgress(reader), needsOvertime } : undefined;
  const isPartial = (flags & flag.isPartial) !== 0;
  const shards: PinnedShard[] = [];
  while (reader.hasMore) {
    const name = shardOf(reader.name());
    const epoch = reader.number();
    const firstSeq = reader.number();
    const nextSeq = firstSeq + reader.number();
    const lastAppendMs = reader.appendTime();
    const before = shards.at(-1);
    if (!Number.isSafeInteger(nextSeq) || (before !== undefined && compareShards(before, name) >= 0)) {
      throw reader.invalid('its content is impossible');
    }
    const erasure = (flags & flag.hasErasures) === 0 ? {} : { erasedLsn: reader.number() };
    shards.push({ ...name, epoch, firstSeq, nextSeq, lastAppendMs, ...erasure });
  }
  if (progress?.backlog?.unsearched.some((ranges, rank) => (ranges.at(-1)?.toSeq ?? 0) > (shards[rank]?.nextSeq ?? 0)))
    throw reader.invalid('its content is impossible');
  return { shards, isPartial, last, progress };
}

function writeKey(writer: TokenWriter, { timeNanos, rank, seq }: PageKey): void {
  const time = BigInt.asUintN(64, timeNanos);
  writer.numbers(Number(time >> 32n), Number(time & 0xffff_ffffn), rank, seq);
}

function readKey(reader: TokenReader): PageKey {
  const timeNanos = BigInt.asIntN(64, (BigInt(reader.number()) << 32n) | BigInt(reader.number()));
  return { timeNanos, rank: reader.number(), seq: reader.number() };
}

/**
 * Writes `| records in all | records left | has a backlog | each shard's ranges | held keys | no or one horizon |`. A range is
 * its distance from the one before and its length.
 */
function writeProgress(writer: TokenWriter, { recordsTotal, recordsLeft, backlog }: PageProgress): void {
  writer.numbers(recordsTotal, recordsLeft, backlog === undefined ? 0 : 1);
  if (backlog === undefined) return;
  writer.list(backlog.unsearched, (ranges) =>
    writer.list(ranges, ({ fromSeq, toSeq }, at) =>
      writer.numbers(fromSeq - (ranges[at - 1]?.toSeq ?? 0), toSeq - fromSeq),
    ),
  );
  writer.list(backlog.held, (key) => writeKey(writer, key));
  writer.list(backlog.horizon === undefined ? [] : [backlog.horizon], (key) => writeKey(writer, key));
}

function readProgress(reader: TokenReader): PageProgress {
  const records = { recordsTotal: reader.number(), recordsLeft: reader.number() };
  if (reader.number() === 0) return { ...records, backlog: undefined };
  const unsearched = reader.list(shardsMax, () => {
    let toSeq = 0;
    return reader.list(Infinity, () => {
      const fromSeq = toSeq + reader.number();
      toSeq = fromSeq + reader.number();
      if (toSeq === fromSeq) throw reader.invalid('it has an empty range');
      return { fromSeq, toSeq };
    });
  });
  const held = reader.list(heldHitsMax, () => readKey(reader));
  const [horizon] = reader.list(1, () => readKey(reader));
  return { ...records, backlog: { unsearched, held, horizon } };
}

/** Release 0.4.0 ignores unknown flags. A token with progress has another hash, so that it refuses the token instead. */
function hashOf({ query, topics, time }: PageScope, hasProgress: boolean): number {
  const scope = [query, [...new Set(topics)].toSorted(), String(time.startNanos), String(time.endNanos)];
  if (hasProgress) scope.push('progress');
  return createHash('sha256').update(JSON.stringify(scope)).digest().readUIntBE(0, 6);
}
