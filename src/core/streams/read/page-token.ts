/**
 * A page token encodes a read position. Clients may keep it and send it back at any later time. It is the base64url of
 *
 *      0         1           2                      6               8
 *      | version | direction | CRC-32 of name, u32  | name bytes u16|
 *      8  | stream epoch u64
 *     16  | position u64
 *     24  | bound u64, or forward the stamp
 *     32  | CRC-32 of bytes 0 to 31, u32            | 36
 *
 * The stream is identified by its name and epoch, which survive a move to another partition. A token from before a
 * restore is valid only up to the fork, because later seqs now hold different records. The checksum guards against
 * truncation and accidents, not forgery: a forged token reads only records that its sender may read anyway.
 */
import { LogboomError } from '../../../lib/base/errors.js';
import { asSeq } from '../../../lib/base/ids.js';
import type { Crc32 } from '../../../lib/base/ports/environment.js';
import { encodeUtf8, readUint32, readUint64, writeUint32, writeUint64 } from '../../../lib/base/bytes.js';
import { forkSeqOf } from '../common/fork.js';
import { boundOrStamp } from './stamp.js';
import { otherEpoch } from '../state/stream-table.js';
import type { Direction, ReadPosition, StreamBounds, StreamView } from '../common/types.js';

const version = 1;
const tokenBytes = 36;
const checkedBytes = 32;

type TokenStream = Pick<StreamView, 'name' | 'epoch'>;

export function encodePageToken(stream: TokenStream, position: ReadPosition, crc32: Crc32): string {
  const bytes = new Uint8Array(tokenBytes);
  const name = encodeUtf8(stream.name);
  bytes[0] = version;
  bytes[1] = position.direction === 'backward' ? 1 : 0;
  writeUint32(bytes, 2, crc32(name));
  bytes[6] = name.length >>> 8;
  bytes[7] = name.length;
  writeUint64(bytes, 8, stream.epoch);
  writeUint64(bytes, 16, position.seq);
  writeUint64(bytes, 24, position.stamp ?? position.boundSeq);
  writeUint32(bytes, checkedBytes, crc32(bytes.subarray(0, checkedBytes)));
  return encodeBase64url(bytes);
}

/**
 * Returns the position that a token stands for. `requireReadable` checks that it lies within the stream.
 *
 * @throws LogboomError PAGE_TOKEN_INVALID, PAGE_TOKEN_WRONG_STREAM, STREAM_EPOCH_MISMATCH, PAGE_TOKEN_WRONG_DIRECTION;
 *   checked in this order
 */
export function decodePageToken(token: string, stream: StreamBounds, direction: Direction, crc32: Crc32): ReadPosition {
  const { epoch, seq, boundSeq, stamp, direction: made } = parsePageToken(token, stream.name, crc32);
  const seqMax = epoch === stream.epoch ? Number.MAX_SAFE_INTEGER : forkSeqOf(stream, epoch);
  if (seqMax === undefined || seq > seqMax) {
    throw otherEpoch(stream, `but the page token is for seq ${seq} of epoch ${epoch}`, epoch);
  }
  if (!Number.isSafeInteger(seq) || !Number.isSafeInteger(boundSeq)) throw invalid('its position is out of range');
  requireDirection(made, direction);
  return { direction, seq: asSeq(seq), boundSeq: asSeq(boundSeq), stamp };
}

/**
 * Decodes a token without checking it against the stream's current state.
 *
 * @throws LogboomError PAGE_TOKEN_INVALID, PAGE_TOKEN_WRONG_STREAM
 */
export function parsePageToken(
  token: string,
  streamName: string,
  crc32: Crc32,
): { epoch: number; seq: number; boundSeq: number; stamp?: number; direction: Direction | undefined } {
  const bytes = decodeBase64url(token, tokenBytes);
  if (bytes === undefined) throw invalid('it is malformed, and may have been truncated');
  if (crc32(bytes.subarray(0, checkedBytes)) !== readUint32(bytes, checkedBytes)) throw invalid('it was altered');
  if (bytes[0] !== version) throw invalid(`it has version ${bytes[0]}, this node knows ${version}`);
  const name = encodeUtf8(streamName);
  if (readUint32(bytes, 2) !== crc32(name) || (bytes[6] ?? 0) * 256 + (bytes[7] ?? 0) !== name.length) {
    throw new LogboomError(
      'PAGE_TOKEN_WRONG_STREAM',
      `The page token belongs to another stream than ${JSON.stringify(streamName)}.`,
    );
  }
  const seq = readUint64(bytes, 16);
  const direction = directionOf(bytes[1]);
  return { epoch: readUint64(bytes, 8), seq, ...boundOrStamp(direction, seq, readUint64(bytes, 24)), direction };
}

/** @throws LogboomError PAGE_TOKEN_INVALID, PAGE_TOKEN_WRONG_DIRECTION */
export function requireDirection(made: Direction | undefined, wanted: Direction): void {
  if (made === undefined) throw invalid('its content is malformed');
  if (made === wanted) return;
  throw new LogboomError('PAGE_TOKEN_WRONG_DIRECTION', `The page token was made for reading ${made}, not ${wanted}.`, {
    facts: { token_direction: made },
  });
}

/**
 * @param mayLag this replica may lag, so a forward position beyond its end is accepted, and the reader waits there
 * @throws LogboomError RECORD_TRIMMED if the next records are not retained, SEQ_BEYOND_END if the position is beyond
 * the end of the stream
 */
export function requireReadable(position: ReadPosition, stream: StreamBounds, mayLag = false): void {
  const isAhead = position.seq > stream.nextSeq;
  if (isAhead && mayLag && position.direction === 'forward') return;
  if (isAhead) throw beyondEnd(position.seq, stream);
  // A backward read that has reached its bound needs no more records, so none can be missing.
  if (position.direction === 'backward' && position.seq <= position.boundSeq) return;
  if (position.seq < stream.firstSeq) throw trimmed(position.seq, stream);
}

export function trimmed(seq: number, stream: StreamBounds): LogboomError {
  return new LogboomError(
    'RECORD_TRIMMED',
    `Retention has deleted stream ${JSON.stringify(stream.name)} up to seq ${stream.firstSeq}; seq ${seq} is gone.`,
    { facts: { seq, first_seq: stream.firstSeq, next_seq: stream.nextSeq, stream_epoch: stream.epoch } },
  );
}

export function beyondEnd(seq: number, stream: StreamBounds): LogboomError {
  return new LogboomError(
    'SEQ_BEYOND_END',
    `Stream ${JSON.stringify(stream.name)} ends before seq ${stream.nextSeq}; seq ${seq} is beyond it.`,
    { facts: { seq, first_seq: stream.firstSeq, next_seq: stream.nextSeq, stream_epoch: stream.epoch } },
  );
}

function invalid(why: string): LogboomError {
  return new LogboomError('PAGE_TOKEN_INVALID', `The page token is not valid: ${why}. Start again from a seq.`);
}

function directionOf(byte: number | undefined): Direction | undefined {
  return byte === 0 ? 'forward' : byte === 1 ? 'backward' : undefined;
}

/** Base64url (RFC 4648, section 5) without padding. Lengths are multiples of three, so each value has one encoding. */
const alphabet = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_';
const values = new Map([...alphabet].map((letter, value) => [letter, value]));

function encodeBase64url(bytes: Uint8Array): string {
  let text = '';
  for (let at = 0; at < bytes.length; at += 3) {
    const group = ((bytes[at] ?? 0) << 16) | ((bytes[at + 1] ?? 0) << 8) | (bytes[at + 2] ?? 0);
    for (let shift = 18; shift >= 0; shift -= 6) text += alphabet[(group >>> shift) & 63];
  }
  return text;
}

/** Returns undefined when the text is not the encoding of `length` bytes. */
function decodeBase64url(text: string, length: number): Uint8Array | undefined {
  if (text.length !== (length / 3) * 4) return undefined;
  const bytes = new Uint8Array(length);
  for (let at = 0; at < text.length; at += 4) {
    let group = 0;
    for (let offset = 0; offset < 4; offset++) {
      const value = values.get(text[at + offset] ?? '');
      if (value === undefined) return undefined;
      group = (group << 6) | value;
    }
    const target = (at / 4) * 3;
    bytes[target] = group >>> 16;
    bytes[target + 1] = group >>> 8;
    bytes[target + 2] = group;
  }
  return bytes;
}
