/**
 * Finds a replica whose stored data is all intact. A corrupt replica is deleted only when there is one, because it may have the last
 * copy of a value or a segment that is damaged on the others, and that no read has met there yet.
 *
 * ```
 * verify  u8 version = 1 | u8 7 | u64 lowest LSN
 * ```
 *
 * The request shares a call with those of install/peer-messages.ts. Its answer is empty. An older release refuses it.
 */
import { backoffMs } from '../../../lib/async/backoff.js';
import { LogboomError, messageOf } from '../../../lib/base/errors.js';
import { LayoutReader, LayoutWriter } from '../../../lib/base/fixed-layout.js';
import { asLsn, type Lsn, type PartitionId, type ReplicaId } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { PartitionReplica, ReplicaTransport } from '../common/types.js';
import type { StateMachine } from '../../../lib/base/state-machine.js';

const version = 1;
const verifyKind = 7;
const askLimits = { timeoutMs: 3_600_000, answerBytesMax: 2 ** 16 };
/** Each request has the other replica read its whole partition. */
const retry = { minMs: 1000, maxMs: 600_000 };
/** A verification expires after this time, because the other replica's disk may fail too. */
const verifiedForMs = 60_000;

export const isVerifyRequest = (bytes: Uint8Array): boolean => bytes[1] === verifyKind;

/** @throws LogboomError DATA_CORRUPT if anything is damaged; PARTITION_STOPPED, ... */
export async function answerVerifyRequest(
  replica: Pick<PartitionReplica<unknown, StateMachine<unknown>>, 'awaitApplied' | 'findCorruption' | 'verify'>,
  request: Uint8Array,
  signal: AbortSignal,
): Promise<Uint8Array> {
  const reader = new LayoutReader('request to verify a replica', request, version);
  reader.uint8();
  const lsn = asLsn(reader.uint64());
  reader.end();
  await replica.awaitApplied(lsn, signal);
  const problem = (await replica.findCorruption()) ?? (await replica.verify(undefined, signal)).damaged[0]?.problem;
  if (problem !== undefined) throw new LogboomError('DATA_CORRUPT', problem);
  return new Uint8Array(0);
}

export interface IntactPeerParts {
  readonly environment: Pick<Environment, 'clock' | 'logger'>;
  readonly partitionId: PartitionId;
  readonly ask: ReplicaTransport['ask'];
}

export class IntactPeer {
  readonly #parts: IntactPeerParts;
  #verified: { readonly replicaId: ReplicaId; readonly untilMs: number } | undefined;
  #asking: AbortController | undefined;
  #failures = 0;
  #retryAtMs = Number.NEGATIVE_INFINITY;

  constructor(parts: IntactPeerParts) {
    this.#parts = parts;
  }

  /** Returns the candidate that has lately verified its data. Without one, this has the candidates do so in turn, from `lsn` on. */
  among(candidates: readonly ReplicaId[], lsn: Lsn): ReplicaId | undefined {
    const nowMs = this.#parts.environment.clock.monotonicMs();
    const verified = this.#verified;
    if (verified !== undefined && nowMs <= verified.untilMs && candidates.includes(verified.replicaId))
      return verified.replicaId;
    const next = candidates[this.#failures % candidates.length];
    if (next !== undefined && this.#asking === undefined && nowMs >= this.#retryAtMs) void this.#ask(next, lsn);
    return undefined;
  }

  /** Ends a verification that is no longer needed. */
  cancel(): void {
    this.#asking?.abort(new LogboomError('CANCELLED', 'the verification is no longer needed'));
  }

  async #ask(replicaId: ReplicaId, lsn: Lsn): Promise<void> {
    const { environment, partitionId, ask } = this.#parts;
    const { clock, logger } = environment;
    const { signal } = (this.#asking = new AbortController());
    try {
      const request = new LayoutWriter(version, 10).uint8(verifyKind).uint64(lsn).finish();
      await ask(partitionId, replicaId, request, { ...askLimits, signal });
      this.#verified = { replicaId, untilMs: clock.monotonicMs() + verifiedForMs };
    } catch (error) {
      if (signal.aborted) return;
      this.#failures += 1;
      this.#retryAtMs = clock.monotonicMs() + backoffMs(retry, this.#failures);
      logger.warn('a corrupt replica is kept, because another replica has not shown that its own data is intact', {
        other: replicaId,
        problem: messageOf(error),
      });
    } finally {
      this.#asking = undefined;
    }
  }
}
