/**
 * A replica asks its leader for the archived LSN before it installs a snapshot. A later snapshot may come from another
 * history (safety rule "A prefix holds one history"). docs/formats/partition.md has the layouts.
 */
import { isLogboomError } from '../../../lib/base/errors.js';
import { LayoutWriter, readLayout } from '../../../lib/base/fixed-layout.js';
import { asLsn, type Lsn, type PartitionId, type ReplicaId } from '../../../lib/base/ids.js';
import type { ReplicaHost } from '../common/replica-host.js';

const version = 1;
/** The request shares a call with those of peer-messages.ts. */
const archivedLsnKind = 11;
const timeoutMs = 10_000;
const answerBytesMax = 2 ** 16;

export const isArchivedLsnRequest = (bytes: Uint8Array): boolean => bytes[1] === archivedLsnKind;

export const encodeArchivedLsn = (lsn: Lsn): Uint8Array => new LayoutWriter(version, 9).uint64(lsn).finish();

/** Returns undefined if the replica runs a release that refuses the request. @throws LogboomError as `host.ask` does */
export async function askArchivedLsn(
  host: Pick<ReplicaHost, 'ask'>,
  partitionId: PartitionId,
  replica: ReplicaId,
  signal: AbortSignal,
): Promise<Lsn | undefined> {
  const request = new LayoutWriter(version, 2).uint8(archivedLsnKind).finish();
  let answer: Uint8Array;
  try {
    answer = await host.ask(partitionId, replica, request, { signal, timeoutMs, answerBytesMax });
  } catch (error) {
    if (isLogboomError(error, 'DATA_CORRUPT') || isLogboomError(error, 'UNIMPLEMENTED')) return undefined;
    throw error;
  }
  return readLayout('archived LSN', answer, version, (reader) => asLsn(reader.uint64()));
}
