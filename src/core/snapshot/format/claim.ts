/** A claim ties a prefix of the repository to one history of a partition. docs/formats/snapshots.md has the layout. */
import { corrupt } from '../common/failures.js';
import { jsonChecksum, JsonFieldReader } from './fields.js';

const formatVersion = 1;
export const claimBytesMax = 4096;

export interface Claim {
  /** A partition numbers its claims from 1. */
  readonly number: number;
  /** 64 random bits in hex, which tell apart the claims of the same number that two copies of a cluster make. */
  readonly token: string;
}

export function encodeClaim(claim: Claim): Uint8Array {
  return new TextEncoder().encode(`${JSON.stringify({ ...plain(claim), sha256: checksum(claim) })}\n`);
}

/** @throws LogboomError SNAPSHOT_CORRUPT, SNAPSHOT_VERSION_UNSUPPORTED */
export function parseClaim(object: string, bytes: Uint8Array): Claim {
  const fields = JsonFieldReader.parse(object, bytes);
  fields.version('formatVersion', formatVersion);
  const claim = { number: fields.integer('number', 1), token: fields.text('token', /^[0-9a-f]{16}$/) };
  const stored = fields.text('sha256', /^[0-9a-f]{64}$/);
  fields.end();
  if (stored !== checksum(claim)) throw corrupt(object, 'is damaged: its checksum does not match');
  return claim;
}

const plain = ({ number, token }: Claim): object => ({ formatVersion, number, token });

const checksum = (claim: Claim): string => jsonChecksum(plain(claim));
