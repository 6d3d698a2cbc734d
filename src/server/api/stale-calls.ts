/** Supports the methods whose requests have the field `stale`: those that list, search and run SQL. */
import { LogboomError, type Reason } from '../../lib/base/errors.js';
import type { NodeId } from '../../lib/base/ids.js';
import type { Clock } from '../../lib/base/ports/clock.js';
import { shardName } from '../../lib/base/shards.js';
import { allMethods, type Method } from '../../lib/proto/methods.js';
import type { ClusterNodes } from './admin/cluster-nodes.js';
import type { CallContext } from './common/context.js';
import type { Router } from './common/routing.js';
import { StaleView } from './common/stale-view.js';
import { encodeColdResponse } from './wire/cold-messages.js';
import { loadMethod } from './wire/descriptors.js';

export interface StaleCallsParts {
  readonly nodeId: () => NodeId;
  readonly clock: Clock;
  readonly router: Router;
  readonly nodes: ClusterNodes;
}

const leaderlessReasons: ReadonlySet<Reason> = new Set(['NOT_LEADER', 'LEADERSHIP_LOST', 'NODE_UNREACHABLE']);

const takes = (name: string, field: 'stale' | 'bound'): boolean =>
  allMethods.some(
    (method) => method.name === name && loadMethod(method).request.field.some((each) => each.name === field),
  );

export class StaleCalls {
  readonly #parts: StaleCallsParts;

  constructor(parts: StaleCallsParts) {
    this.#parts = parts;
  }

  /** Returns the context with a view if the request is stale. */
  contextOf(request: unknown, context: CallContext): CallContext {
    if ((request as { readonly stale?: boolean }).stale !== true) return context;
    const { nodeId, nodes, clock, router } = this.#parts;
    const partitionIds = nodes.partitions.map(({ id }) => id);
    return { ...context, staleView: new StaleView({ nodeId: nodeId(), clock, router, partitionIds }) };
  }

  /** Adds the fact `no_majority` to the error of a call that could be stale, and that a retry is unlikely to help. */
  explained(error: LogboomError, method: string): LogboomError {
    if (!leaderlessReasons.has(error.reason) || !(takes(method, 'stale') || takes(method, 'bound'))) return error;
    const { nodes, nodeId } = this.#parts;
    const cutOff = nodes.partitions.filter(({ id }) => !nodes.reachesMajorityOf(id));
    const failed = this.#partitionOf(error);
    if (!cutOff.some(({ id }) => failed === undefined || id === failed)) return error;
    const isAll = cutOff.length === nodes.partitions.length;
    const { reason, facts, retryAfterMs, message: cause } = error;
    // The advice to allow partial results would not help.
    const message =
      isAll && takes(method, 'stale')
        ? `Node ${nodeId()} reaches no majority of any partition, so it can give only stale answers.`
        : cause;
    return new LogboomError(reason, message, {
      facts: { ...facts, no_majority: isAll ? 'all' : 'some' },
      ...(retryAfterMs !== undefined && { retryAfterMs }),
    });
  }

  #partitionOf({ facts: { partition, topic, shard } }: LogboomError): number | undefined {
    if (partition !== undefined) return Number(partition);
    if (topic === undefined || shard === undefined) return undefined;
    return this.#parts.router.partitionOf(shardName(String(topic), Number(shard)));
  }
}

/** Concatenated protobuf messages decode as one message with the fields of all. */
export function withStaleness(method: Method, response: Buffer, { staleView }: CallContext): Buffer {
  if (staleView?.isUsed !== true) return response;
  return Buffer.concat([response, encodeColdResponse(method, { staleness: staleView.staleness })]);
}
