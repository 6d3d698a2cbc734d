/**
 * Reads a records value from another replica's store, for a leader whose own is corrupt.
 *
 * ```
 * records  u8 version = 1 | u8 9 | u64 LSN
 * ```
 *
 * The request shares a call with those of install/peer-messages.ts. Its answer is the value, and is empty if there is none.
 */
import { isLogboomError } from '../../../lib/base/errors.js';
import { LayoutReader, LayoutWriter } from '../../../lib/base/fixed-layout.js';
import { asLsn, type Lsn, type PartitionId, type ReplicaId } from '../../../lib/base/ids.js';
import type { StateMachine } from '../../../lib/base/state-machine.js';
import type { PartitionReplica, ReplicaTransport } from '../common/types.js';

const version = 1;
const recordsKind = 9;
const askLimits = { timeoutMs: 30_000, answerBytesMax: 2 ** 26 };

export const isRecordsRequest = (bytes: Uint8Array): boolean => bytes[1] === recordsKind;

/** Returns undefined if the other replica has no intact value. @throws LogboomError if that is not known */
export async function askForRecords(
  ask: ReplicaTransport['ask'],
  { partitionId, to, lsn }: { readonly partitionId: PartitionId; readonly to: ReplicaId; readonly lsn: Lsn },
  signal: AbortSignal,
): Promise<Uint8Array | undefined> {
  const request = new LayoutWriter(version, 10).uint8(recordsKind).uint64(lsn).finish();
  const value = await ask(partitionId, to, request, { ...askLimits, signal });
  return value.length > 0 ? value : undefined;
}

/** @throws LogboomError PARTITION_STOPPED, ... */
export async function answerRecordsRequest(
  replica: Pick<PartitionReplica<unknown, StateMachine<unknown>>, 'awaitApplied' | 'reader'>,
  request: Uint8Array,
  signal: AbortSignal,
): Promise<Uint8Array> {
  const reader = new LayoutReader('request for records', request, version);
  reader.uint8();
  const lsn = asLsn(reader.uint64());
  reader.end();
  await replica.awaitApplied(lsn, signal);
  try {
    return (await replica.reader.getRecords([lsn]))[0] ?? new Uint8Array(0);
  } catch (error) {
    if (!isLogboomError(error, 'DATA_CORRUPT')) throw error;
    return new Uint8Array(0);
  }
}
