import { groupCommit } from '../../lib/async/group-commit.js';
import { LogboomError } from '../../lib/base/errors.js';
import { methods } from '../../lib/proto/methods.js';
import { coordinatorCall } from '../admin/groups.js';
import { ClientError, errorOfReason } from '../common/errors.js';
import type { Connection } from '../routing/connection.js';
import type { Lease } from './lease.js';

export interface CommitterParts {
  readonly connection: Connection;
  readonly group: string;
  memberId(): string;
  leases(): readonly Lease[];
  /** Reports that the coordinator has given the lease to another member. */
  onFenced(lease: Lease): void;
}

const commitsPerCallMax = 256;

/** Stores the processed positions of a member's leases, one call at a time. */
export class Committer {
  readonly #parts: CommitterParts;

  constructor(parts: CommitterParts) {
    this.#parts = parts;
  }

  /** Resolves when the currently processed position of each lease is stored, or the lease has ended. */
  readonly flush = groupCommit(async () => {
    const due = this.#parts.leases().filter((lease) => lease.processedSeq > lease.committedSeq);
    for (let at = 0; at < due.length; at += commitsPerCallMax) await this.#send(due.slice(at, at + commitsPerCallMax));
  });

  async #send(leases: readonly Lease[]): Promise<void> {
    const { connection, group } = this.#parts;
    const commits = leases.map(({ topic, shard, generation, processedSeq: nextSeq, streamEpoch, pageToken }) => ({
      checkpoint: { topic, shard, nextSeq, streamEpoch },
      generation,
      pageToken,
    }));
    const request = { group, memberId: this.#parts.memberId(), commits };
    const { results } = await coordinatorCall(connection)(methods.CommitCheckpoints, request, {});
    if (results.length !== commits.length)
      throw new ClientError('PROTOCOL', `${results.length} results of ${commits.length} commits`);
    let refusal: Error | undefined;
    for (const [index, { reason, message }] of results.entries()) {
      const lease = leases[index] as Lease;
      if (reason === '') lease.committedSeq = (commits[index] as (typeof commits)[0]).checkpoint.nextSeq;
      else if (reason === 'MEMBER_FENCED') this.#parts.onFenced(lease);
      else
        refusal ??=
          errorOfReason(reason, message, { group, topic: lease.topic }, undefined) ??
          new ClientError('REFUSED', `${message} (${reason})`);
    }
    if (refusal) throw refusal;
  }
}

export function fencedError(group: string, { topic, shard, committedSeq }: Lease): LogboomError {
  const message = `this member of group ${group} has lost shard ${shard} of topic ${topic}; the records from seq ${committedSeq} on may be delivered again`;
  return new LogboomError('MEMBER_FENCED', message, { facts: { group, topic, shard } });
}
