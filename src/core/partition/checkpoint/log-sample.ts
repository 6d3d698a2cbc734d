/**
 * Two replicas compare their logs at one LSN. Terms alone do not suffice, because a node that has forgotten its votes can
 * help to elect a second leader of the same term. docs/formats/partition.md has the layouts.
 */
import { LayoutReader, LayoutWriter, readLayout } from '../../../lib/base/fixed-layout.js';
import { asLsn, asReplicaId, type Lsn, type ReplicaId } from '../../../lib/base/ids.js';

const version = 1;
/** The request shares a call with those of install/peer-messages.ts. An older release refuses it. */
const sampleKind = 10;

export interface SampleRequest {
  readonly from: ReplicaId;
  /** The sender's commit LSN. */
  readonly lsn: Lsn;
  /** The sender has found a difference, so a leader must prove that a quorum follows it. */
  readonly hasDiffered: boolean;
}

export interface LogSample {
  readonly lsn: Lsn;
  /** The bounds of the entry's term. They are equal unless the entry is trimmed. */
  readonly termMin: number;
  readonly termMax: number;
  /** The CRC-32 of the last command up to the LSN that is no checkpoint, or 0 if it is unknown. */
  readonly checksum: number;
}

export interface SampleResponse extends LogSample {
  readonly isLeader: boolean;
}

/** Whether two samples of one LSN prove that the logs differ. */
export function samplesDiffer(one: LogSample, other: LogSample): boolean {
  if (one.termMax < other.termMin || other.termMax < one.termMin) return true;
  return one.checksum !== 0 && other.checksum !== 0 && one.checksum !== other.checksum;
}

export const isSampleRequest = (bytes: Uint8Array): boolean => bytes[1] === sampleKind;

export function encodeSampleRequest({ from, lsn, hasDiffered }: SampleRequest): Uint8Array {
  return new LayoutWriter(version, 19).uint8(sampleKind).uint64(from).uint64(lsn).uint8(Number(hasDiffered)).finish();
}

/** @throws LogboomError DATA_CORRUPT */
export function decodeSampleRequest(bytes: Uint8Array): SampleRequest {
  const reader = new LayoutReader('request for a log sample', bytes, version);
  reader.uint8();
  const request = {
    from: asReplicaId(reader.uint64()),
    lsn: asLsn(reader.uint64()),
    hasDiffered: reader.uint8() === 1,
  };
  reader.end();
  return request;
}

export function encodeSampleResponse({ lsn, termMin, termMax, checksum, isLeader }: SampleResponse): Uint8Array {
  return new LayoutWriter(version, 30)
    .uint64(lsn)
    .uint64(termMin)
    .uint64(termMax)
    .uint32(checksum)
    .uint8(Number(isLeader))
    .finish();
}

/** @throws LogboomError DATA_CORRUPT */
export function decodeSampleResponse(bytes: Uint8Array): SampleResponse {
  return readLayout('log sample', bytes, version, (reader) => ({
    lsn: asLsn(reader.uint64()),
    termMin: reader.uint64(),
    termMax: reader.uint64(),
    checksum: reader.uint32(),
    isLeader: reader.uint8() === 1,
  }));
}
