/** Reports about replicas. Any node can send them, and the metadata leader proposes them. */
import * as z from 'zod';
import { LogboomError } from '../../../lib/base/errors.js';
import { encodeCommand, expectApplied } from '../../../core/metadata/index.js';
import type { NodeId } from '../../../lib/base/ids.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { AppliedResult, MetadataCommand } from '../../../core/metadata/index.js';
import type { CallMethod } from '../../../core/transport/index.js';
import type { ClusterView } from './cluster-view.js';
import type { LocalReplicas } from './replicas.js';

export const reportMethod = 'report-replicas';

const requestBytesMax = 256 * 1024;

const reportSchema = z.object({
  type: z.enum(['replica-joined', 'replica-removed', 'replace-replica']),
  partitionId: z.int().min(0),
  replicaId: z.int().min(1),
});
export type ReplicaReport = z.infer<typeof reportSchema>;

export interface MetadataProposalsParts {
  readonly clock: Clock;
  readonly nodeId: NodeId;
  readonly view: Pick<ClusterView, 'featureLevel' | 'metadataLeader'>;
  readonly replicas: Pick<LocalReplicas, 'metadata'>;
  readonly links: { call(nodeId: NodeId, method: string, request: Uint8Array): Promise<unknown> };
}

export class MetadataProposals {
  readonly #parts: MetadataProposalsParts;

  constructor(parts: MetadataProposalsParts) {
    this.#parts = parts;
  }

  get isLeader(): boolean {
    return this.#parts.replicas.metadata?.isLeader === true;
  }

  /**
   * Works only on the metadata leader.
   *
   * @throws LogboomError NOT_LEADER, FEATURE_LEVEL_UNSUPPORTED, or the reason why the command was rejected
   */
  async propose(command: MetadataCommand): Promise<AppliedResult> {
    const { replicas, clock, view } = this.#parts;
    const replica = replicas.metadata;
    if (replica?.isLeader !== true) throw notMetadataLeader();
    const entry = encodeCommand(command, { timeMs: clock.wallMs(), featureLevel: view.featureLevel });
    return expectApplied((await replica.propose(entry)).result);
  }

  /** Works on any node. @throws LogboomError NOT_LEADER, NODE_UNREACHABLE, or the reason why a report was rejected */
  async report(reports: readonly ReplicaReport[]): Promise<void> {
    if (this.isLeader) return this.#proposeAll(reports);
    const nodeId = this.#parts.view.metadataLeader;
    if (nodeId === undefined || nodeId === this.#parts.nodeId) throw notMetadataLeader();
    await this.#parts.links.call(nodeId, reportMethod, new TextEncoder().encode(JSON.stringify(reports)));
  }

  get handler(): CallMethod {
    return {
      kind: 'unary',
      access: 'members',
      requestBytesMax,
      handle: async (request) => {
        await this.#proposeAll(decode(request));
        return new Uint8Array(0);
      },
    };
  }

  /** Reports are independent: one that is rejected as outdated must not block the others. */
  async #proposeAll(reports: readonly ReplicaReport[]): Promise<void> {
    const outcomes = await Promise.allSettled(reports.map((report) => this.propose(report)));
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
  }
}

function decode(request: Uint8Array): ReplicaReport[] {
  try {
    return z.array(reportSchema).parse(JSON.parse(new TextDecoder().decode(request)));
  } catch (error) {
    throw new LogboomError('INVALID_ARGUMENT', 'the replica report is malformed', { cause: error });
  }
}

export function notMetadataLeader(): LogboomError {
  return new LogboomError('NOT_LEADER', 'this node does not currently know the metadata leader', {
    retryAfterMs: 100,
    facts: { partition: 0 },
  });
}
