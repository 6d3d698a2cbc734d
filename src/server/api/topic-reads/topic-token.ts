/**
 * Page tokens of topics. That of one shard is the stream's own token. That of several is base64url of
 *
 *      | 2 | direction | CRC-32 of the topic's name, u32 | shard ... | CRC-32 of all before it, u32 |
 *
 * where a shard is four varints: epoch, seq, bound or stamp, and 1 + the time of its next record, or 0 when that is not known.
 */
import { readUint32, writeUint32 } from '../../../lib/base/bytes.js';
import { LogboomError } from '../../../lib/base/errors.js';
import { asSeq } from '../../../lib/base/ids.js';
import type { Crc32 } from '../../../lib/base/ports/environment.js';
import { topicShardsMax } from '../../../lib/base/shards.js';
import { readVarint, varintBytes, varintBytesMax, writeVarint } from '../../../lib/base/varint.js';
import { boundOrStamp, encodePageToken, parsePageToken, requireDirection } from '../../../core/streams/index.js';
import type { Direction } from '../../../core/streams/index.js';
import type { ShardPosition } from './shard-queue.js';

/** Version 1 is the token of a stream. */
const version = 2;
const headBytes = 6;
const checksumBytes = 4;
const directions = ['forward', 'backward'] as const;

/** The read that a token is valid for. */
export interface TokenScope {
  readonly name: string;
  readonly direction: Direction;
  readonly crc32: Crc32;
}

export const isOfSeveralShards = (token: string): boolean => Buffer.from(token.slice(0, 4), 'base64url')[0] === version;

export function encodeTopicToken({ name, direction, crc32 }: TokenScope, positions: readonly ShardPosition[]): string {
  const [first] = positions;
  if (first !== undefined && positions.length === 1) {
    const position = { direction, seq: asSeq(first.seq), boundSeq: asSeq(first.boundSeq), stamp: first.stamp };
    return encodePageToken({ name, epoch: first.epoch }, position, crc32);
  }
  const bytes = Buffer.alloc(headBytes + positions.length * 4 * varintBytesMax + checksumBytes);
  bytes[0] = version;
  bytes[1] = directions.indexOf(direction);
  writeUint32(bytes, 2, crc32(Buffer.from(name)));
  let at = headBytes;
  for (const { epoch, seq, boundSeq, stamp, nextTimeMs = -1 } of positions) {
    for (const value of [epoch, seq, stamp ?? boundSeq, Math.max(0, nextTimeMs + 1)])
      at = writeVarint(bytes, at, value);
  }
  writeUint32(bytes, at, crc32(bytes.subarray(0, at)));
  return bytes.toString('base64url', 0, at + checksumBytes);
}

/**
 * Returns the positions of the shards that the topic had when the token was made. Each shard checks its own when it is
 * read.
 *
 * @throws LogboomError PAGE_TOKEN_INVALID, PAGE_TOKEN_WRONG_STREAM, PAGE_TOKEN_WRONG_DIRECTION
 */
export function decodeTopicToken({ name, direction, crc32 }: TokenScope, token: string): ShardPosition[] {
  if (!isOfSeveralShards(token)) {
    const { direction: made, ...position } = parsePageToken(token, name, crc32);
    if (!Object.values(position).every(Number.isSafeInteger)) throw invalid('its content is malformed');
    requireDirection(made, direction);
    return [position];
  }
  const bytes = Buffer.from(token, 'base64url');
  const checked = bytes.subarray(0, -checksumBytes);
  const isWhole = checked.length > headBytes && bytes.toString('base64url') === token;
  if (!isWhole || crc32(checked) !== readUint32(bytes, checked.length)) throw invalid('it was truncated or altered');
  if (readUint32(bytes, 2) !== crc32(Buffer.from(name))) {
    throw new LogboomError(
      'PAGE_TOKEN_WRONG_STREAM',
      `The page token belongs to a topic other than ${JSON.stringify(name)}.`,
    );
  }
  requireDirection(directions[bytes[1] ?? 0], direction);
  return readPositions(checked, direction);
}

function readPositions(bytes: Buffer, direction: Direction): ShardPosition[] {
  let at = headBytes;
  const next = (): number => {
    const value = readVarint(bytes, at, invalid);
    at += varintBytes(value);
    return value;
  };
  const positions: ShardPosition[] = [];
  while (at < bytes.length) {
    if (positions.length === topicShardsMax) throw invalid('it has more shards than a topic can have');
    const epoch = next();
    const seq = next();
    const bound = boundOrStamp(direction, seq, next());
    const time = next();
    positions.push({ epoch, seq, ...bound, nextTimeMs: time === 0 ? undefined : time - 1 });
  }
  return positions;
}

function invalid(why: string): LogboomError {
  return new LogboomError(
    'PAGE_TOKEN_INVALID',
    `The page token is not valid: ${why}. Start a new read without it, for example from a time.`,
  );
}
