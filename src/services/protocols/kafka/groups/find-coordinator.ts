/**
 * Handles FindCoordinator. One node coordinates all groups, so the response does not depend on the group and reveals
 * nothing about it.
 */
import { LogboomError } from '../../../../lib/base/errors.js';
import { requireFeatureLevel, secondFeatureLevel } from '../../../../lib/base/feature-level.js';
import { ErrorCode, errorMessageOf } from '../wire/error-codes.js';
import { missingFeatures } from '../wire/fault-log.js';
import { handler, type Broker, type Handler, type KafkaCall, type KafkaParts } from '../wire/handler.js';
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

export function findCoordinatorHandler(parts: KafkaParts): Handler {
  return handler(findCoordinator, async ({ keyType, coordinatorKeys }, call) => {
    const found = await find(parts, keyType, call);
    return call.version < 4 ? found : { coordinators: coordinatorKeys.map((key) => ({ key, ...found })) };
  });
}

async function find(parts: KafkaParts, keyType: number, call: KafkaCall): Promise<object> {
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
    return { nodeId: id, host, port };
  } catch (error) {
    parts.faults.note(error, 'group');
    return { errorCode: ErrorCode.coordinatorNotAvailable, errorMessage: errorMessageOf(error) };
  }
}
