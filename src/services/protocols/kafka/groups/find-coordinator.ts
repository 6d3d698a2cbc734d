/**
 * Handles FindCoordinator. One node coordinates all groups, so the response does not depend on the group and reveals
 * nothing about it.
 */
import { LogboomError } from '../../../../lib/base/errors.js';
import { requireFeatureLevel, secondFeatureLevel, sixthFeatureLevel } from '../../../../lib/base/feature-level.js';
import type { KafkaClusterParts } from '../cluster/topics.js';
import { ErrorCode, errorMessageOf } from '../wire/error-codes.js';
import { missingFeatures } from '../wire/fault-log.js';
import { handler, isLibrdkafka, type Broker, type Handler, type KafkaCall, type KafkaParts } from '../wire/handler.js';
import { findCoordinator } from './messages.js';

const keyTypes = { group: 0, transaction: 1, share: 2 };

/** @throws LogboomError if clients can reach no coordinator */
export async function findBroker({ groups, brokers }: KafkaParts, signal: AbortSignal): Promise<Broker> {
  const nodeId = await groups.coordinator(signal);
  const broker = await brokers.ofNode(nodeId);
  if (broker !== undefined) return broker;
  throw new LogboomError(
    'NODE_UNREACHABLE',
    `node ${nodeId} coordinates groups, but is down, has no Kafka listener or advertises another cluster's address; turn the listener on for every node, and see that node's log`,
  );
}

export function findCoordinatorHandler(parts: KafkaClusterParts): Handler {
  return handler(findCoordinator, async ({ keyType, coordinatorKeys }, call) => {
    const found = await find(parts, keyType, call);
    return call.version < 4 ? found : { coordinators: coordinatorKeys.map((key) => ({ key, ...found })) };
  });
}

async function find(parts: KafkaClusterParts, keyType: number, call: KafkaCall): Promise<object> {
  if (keyType === keyTypes.transaction) {
    parts.faults.noteMissing('transactions', call);
    // librdkafka retries every code but those of authorization.
    return { errorCode: ErrorCode.transactionalIdAuthorizationFailed, errorMessage: missingFeatures.transactions };
  }
  if (keyType === keyTypes.share) parts.faults.noteMissing('shareGroups', call);
  if (keyType !== keyTypes.group) {
    return { errorCode: ErrorCode.invalidRequest, errorMessage: 'Logboom coordinates only consumer groups' };
  }
  try {
    requireFeatureLevel('a consumer group', secondFeatureLevel, parts.featureLevel());
    const { id, host, port } = await findBroker(parts, call.context.signal);
    // This request does not tell the client's protocol, and librdkafka sends no other to a coordinator that lacks its protocol.
    if (isLibrdkafka(call.software) && (parts.cluster.featureLevelOf(id) ?? Infinity) < sixthFeatureLevel) {
      const problem = `a Kafka client with group.protocol=consumer would wait, because the coordinator, node ${id}, is older than 0.6.0`;
      parts.faults.warnOnce(
        `${problem}; finish the upgrade and restart such clients, or set group.protocol=classic; see docs/read/groups.md#kafka-consumers`,
        call,
      );
    }
    return { nodeId: id, host, port };
  } catch (error) {
    parts.faults.note(error, 'group');
    return { errorCode: ErrorCode.coordinatorNotAvailable, errorMessage: errorMessageOf(error) };
  }
}
