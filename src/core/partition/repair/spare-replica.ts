/**
 * The leader decides whether its group can spare a replica. A rebuild takes that replica out, so the others must be a quorum
 * without it. The leader's view of a quiesced group may be old, so for a proof it has them store an empty entry.
 *
 * ```
 * spare   u8 version = 1 | u8 8 | u64 replica | u64 intact replica, 0: none yet
 * answer  u8 version = 1 | u8 count | u64 replica ...
 * ```
 *
 * The request shares a call with those of install/peer-messages.ts. An older release refuses it.
 */
import { LogboomError } from '../../../lib/base/errors.js';
import { LayoutReader, LayoutWriter, readLayout } from '../../../lib/base/fixed-layout.js';
import { asReplicaId, noReplica, type PartitionId, type ReplicaId } from '../../../lib/base/ids.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { isQuorum } from '../../raft/index.js';
import { notLeader } from '../common/errors.js';
import type { ReplicaHost } from '../common/replica-host.js';
import type { WatermarkValues } from '../common/watermarks.js';
import type { ReplicaProposals } from '../consensus/proposals.js';
import type { ReplicaGroup } from '../consensus/replica-group.js';
import { otherVoters, unfitnessOf } from '../consensus/successors.js';

export interface SpareParts {
  readonly partitionId: PartitionId;
  readonly environment: Environment;
  readonly host: Pick<ReplicaHost, 'ask'>;
  readonly group: ReplicaGroup;
  readonly proposals: Pick<ReplicaProposals<unknown>, 'proposeOwn'>;
  readonly watermarks: WatermarkValues;
  readonly replica: { readonly replicaId: ReplicaId };
}

const version = 1;
const spareKind = 8;
const probeMs = 3000;
const pollMs = 20;
const askLimits = { timeoutMs: 2 * probeMs, answerBytesMax: 2 ** 16 };

export const isSpareRequest = (bytes: Uint8Array): boolean => bytes[1] === spareKind;

/**
 * Returns the voters that would go on without this replica, and asks the leader if that is another one.
 *
 * @param intact a replica that must be among them. Only with one, the voters must prove that they run
 * @throws LogboomError QUORUM_WOULD_BE_LOST, NOT_LEADER, ...
 */
export async function votersWithoutSelf(
  parts: SpareParts,
  intact: ReplicaId,
  signal: AbortSignal,
): Promise<ReplicaId[]> {
  const { partitionId, host, group } = parts;
  const { replicaId } = parts.replica;
  const { leader } = group.leadership;
  if (leader === replicaId || leader === noReplica) return votersWithout(parts, replicaId, intact, signal);
  const request = new LayoutWriter(version, 18).uint8(spareKind).uint64(replicaId).uint64(intact).finish();
  const answer = await host.ask(partitionId, leader, request, { ...askLimits, signal });
  return readLayout('list of voters', answer, version, (reader) =>
    Array.from({ length: reader.uint8() }, () => asReplicaId(reader.uint64())),
  );
}

/** @throws LogboomError as {@link votersWithoutSelf} does */
export async function answerSpareRequest(
  parts: SpareParts,
  request: Uint8Array,
  signal: AbortSignal,
): Promise<Uint8Array> {
  const reader = new LayoutReader('request to spare a replica', request, version);
  reader.uint8();
  const spared = reader.uint64() as ReplicaId;
  const intact = reader.uint64() as ReplicaId;
  reader.end();
  const voters = await votersWithout(parts, spared, intact, signal);
  const writer = new LayoutWriter(version, 2 + 8 * voters.length).uint8(voters.length);
  for (const voter of voters) writer.uint64(voter);
  return writer.finish();
}

async function votersWithout(
  { partitionId, environment, group, proposals, watermarks }: SpareParts,
  spared: ReplicaId,
  intact: ReplicaId,
  signal: AbortSignal,
): Promise<ReplicaId[]> {
  /** Returns the fit voters that have stored the LSN; undefined if they do not suffice. */
  const having = (lsn: number): ReplicaId[] | undefined => {
    const status = group.raftStatus;
    if (status.role !== 'leader') throw notLeader(partitionId, status.leader);
    const has = (id: ReplicaId): boolean =>
      status.progress.some(({ replica, match }) => replica === id && match >= lsn);
    const followers = otherVoters(status).filter((id) => unfitnessOf(status, id) === undefined && has(id));
    const able = [...followers, ...(watermarks.durable >= lsn ? [status.id] : [])].filter((id) => id !== spared);
    const hasIntact = intact === noReplica || able.includes(intact);
    return hasIntact && isQuorum(status.confState, (id) => able.includes(id)) ? able : undefined;
  };
  let able = having(0);
  if (able !== undefined && intact !== noReplica) {
    const { clock } = environment;
    const { lsn } = proposals.proposeOwn(new Uint8Array(0));
    const untilMs = clock.monotonicMs() + probeMs;
    do {
      await sleep(clock, pollMs, signal);
      signal.throwIfAborted();
      able = having(lsn);
    } while (able === undefined && clock.monotonicMs() < untilMs);
  }
  if (able !== undefined) return able;
  throw new LogboomError('QUORUM_WOULD_BE_LOST', `partition ${partitionId} cannot do without replica ${spared} now`);
}
