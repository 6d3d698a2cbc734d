/** A node with an empty data directory asks members to admit it, until it is admitted or permanently rejected. */
import { isLogboomError, LogboomError, type Reason } from '../../../lib/base/errors.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import { memberOf, writeFormationRecord, type FormationRecord } from '../common/formation-record.js';
import { decodeJoinResponse, encodeJoinRequest } from './join-call.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { NodeDescription } from '../../../core/metadata/index.js';

const askAgainMs = 1000;
const waitingLogMs = 5000;
/** Until the cluster notices that a node is gone, its replacement looks like a duplicate. Retry for this long. */
const secondNodeMs = 15_000;

/** Rejections that a retry cannot change. */
const finalReasons: readonly Reason[] = [
  'CLUSTER_MISMATCH',
  'FEATURE_LEVEL_UNSUPPORTED',
  'INVALID_ARGUMENT',
  'NODE_CERTIFICATE_MISMATCH',
  'NODE_LIMIT_REACHED',
  'NODE_REMOVED',
];

export interface JoinClientParts {
  readonly environment: Pick<Environment, 'clock' | 'disk' | 'crc32' | 'logger'>;
  /** The absolute path of the data directory, which this node has locked and which has its node.json. */
  readonly directory: string;
  readonly self: NodeDescription;
  /** The peer addresses of any members, as `HOST:PORT`. */
  readonly addresses: readonly string[];
  readonly ask: (address: string, request: Uint8Array) => Promise<Uint8Array>;
  readonly signal: AbortSignal;
}

/**
 * Resolves with the record once it is durable here.
 *
 * @throws LogboomError the reason why the cluster rejects the node; SHUTTING_DOWN
 */
export async function joinCluster(parts: JoinClientParts): Promise<FormationRecord> {
  const { environment, directory, self, signal } = parts;
  const { clock, logger } = environment;
  const startedMs = clock.monotonicMs();
  let loggedMs = Number.NEGATIVE_INFINITY;
  while (!signal.aborted) {
    const outcome = await askAny(parts, clock.monotonicMs() - startedMs);
    if (typeof outcome !== 'string') {
      await writeFormationRecord(environment, directory, outcome);
      logger.info('the node has joined the cluster', { clusterId: outcome.clusterId, nodeId: self.id });
      return outcome;
    }
    if (clock.monotonicMs() - loggedMs >= waitingLogMs) {
      loggedMs = clock.monotonicMs();
      logger.warn('the node has not joined the cluster yet', { because: outcome });
    }
    await sleep(clock, askAgainMs, signal);
  }
  throw new LogboomError('SHUTTING_DOWN', 'the node was stopped before it joined a cluster');
}

/** Returns the record, or the reason why there is none yet. */
async function askAny({ addresses, ask, self }: JoinClientParts, sinceMs: number): Promise<FormationRecord | string> {
  let because = 'there is no address of a cluster member to contact';
  for (const address of addresses) {
    try {
      const response = decodeJoinResponse(await ask(address, encodeJoinRequest(self)));
      if (response.type === 'wait') return response.because;
      if (memberOf(response.record, self.id)?.incarnation === self.incarnation) return response.record;
      because = `${address}: the cluster's member list does not include this node`;
    } catch (error) {
      if (!isLogboomError(error)) throw error;
      const isSecond = error.reason === 'NODE_INCARNATION_MISMATCH' && sinceMs > secondNodeMs;
      if (isSecond || finalReasons.includes(error.reason)) throw error;
      because = `${address}: ${error.message}`;
    }
  }
  return because;
}
