/**
 * A confirmation records that a quorum of replicas had a snapshot's state at its LSN. It is stored beside the manifest,
 * with put-if-absent, after the quorum has reported.
 *
 * A diverged replica can write a manifest that is self-consistent but wrong. Installs and restores may have no leader
 * to ask, so they use only confirmed snapshots. The confirmation contains the manifest's checksum, so it cannot confirm
 * different content under the same name.
 */
import type { PartitionId } from '../../../lib/base/ids.js';
import { corrupt } from '../common/failures.js';
import { jsonChecksum, JsonFieldReader } from './fields.js';
import { manifestChecksum } from './manifest.js';
import type { Manifest } from '../common/types.js';

const formatVersion = 1;
export const confirmationBytesMax = 64 << 10;

export interface Confirmation {
  readonly clusterId: string;
  readonly partitionId: PartitionId;
  /** The manifest's name. */
  readonly manifest: string;
  /** The manifest's `sha256` field. */
  readonly manifestSha256: string;
}

export function confirmationOf(manifest: Manifest, name: string): Confirmation {
  const { clusterId, partitionId } = manifest;
  return { clusterId, partitionId, manifest: name, manifestSha256: manifestChecksum(manifest) };
}

export function encodeConfirmation(confirmation: Confirmation): Uint8Array {
  const fields = { ...plain(confirmation), sha256: checksum(confirmation) };
  return new TextEncoder().encode(`${JSON.stringify(fields, undefined, 2)}\n`);
}

/**
 * @param object where it was read, for errors
 * @param expected the content that the confirmation must have
 * @throws LogboomError SNAPSHOT_CORRUPT, SNAPSHOT_VERSION_UNSUPPORTED
 */
export function requireConfirmation(object: string, bytes: Uint8Array, expected: Confirmation): void {
  const fields = JsonFieldReader.parse(object, bytes);
  fields.version('formatVersion', formatVersion);
  const found = {
    clusterId: fields.text('clusterId', /^.{1,128}$/),
    partitionId: fields.integer('partition', 0) as PartitionId,
    manifest: fields.text('manifest', /^.{1,128}$/),
    manifestSha256: fields.text('manifestSha256', /^[0-9a-f]{64}$/),
  };
  const stored = fields.text('sha256', /^[0-9a-f]{64}$/);
  fields.end();
  if (stored !== checksum(found)) throw corrupt(object, 'is damaged: its checksum does not match');
  if (stored !== checksum(expected)) throw corrupt(object, `confirms a manifest other than ${expected.manifest}`);
  // The checksum does not cover white space, so compare with the canonical encoding.
  if (Buffer.compare(bytes, encodeConfirmation(expected)) !== 0) throw corrupt(object, 'is damaged between its fields');
}

function plain({ clusterId, partitionId, manifest, manifestSha256 }: Confirmation): Record<string, unknown> {
  return { formatVersion, clusterId, partition: partitionId, manifest, manifestSha256 };
}

const checksum = (confirmation: Confirmation): string => jsonChecksum(plain(confirmation));
