/** A route decides which node executes a unary method. */
import { withAnySignal } from '../../lib/async/abort.js';
import { invalidField, type LogboomError } from '../../lib/base/errors.js';
import {
  fifthFeatureLevel,
  fourthFeatureLevel,
  requireFeatureLevel,
  thirdFeatureLevel,
} from '../../lib/base/feature-level.js';
import { asPartitionId } from '../../lib/base/ids.js';
import { systemStreams, type SystemStream } from '../../lib/base/shards.js';
import { requireNameLevel } from '../../lib/base/stream-name.js';
import {
  kafkaConfigsBytesMax,
  optionalSettingNames,
  requireSettingLevel,
  requireSettingLevels,
} from '../../lib/base/topic-settings.js';
import { metadataPartition } from '../cluster/index.js';
import { methods, type Method, type MethodName } from '../../lib/proto/methods.js';
import { checkpointPageBytesMax, type ConfigChange } from '../../core/streams/index.js';
import type { CallContext, UnaryMethod } from './common/context.js';
import type { ForwardedMethod } from './forwarding/forwarding.js';
import type { Services } from './services.js';
import { isUnknownMethod } from './topics/released-leader.js';
import { encodeColdResponse } from './wire/cold-messages.js';
import { timeModes } from '../../lib/parsers/event-time/finder.js';
import { findTimeZone } from '../../lib/parsers/time/time-zone.js';

type Encoded = UnaryMethod<Buffer, Buffer>;

/** Wraps `local`, which executes the request on this node, in a function that routes the request to the right node. */
export type Route<Request> = (services: Services, name: MethodName, local: Encoded, request: Request) => Encoded;

type Forwarded = Omit<ForwardedMethod, 'name'>;

interface OfPartition {
  readonly partition: number;
}

/** Runs on the node that got the call. The method may ask others itself. */
export const thisNode: Route<unknown> = (_services, _name, local) => local;

/** Routes to the leader of the partition of the stream that the request names in field 1. */
export const streamLeader =
  (how: Forwarded): Route<unknown> =>
  ({ forwarding }, name, local) =>
    forwarding.bytes({ name, ...how }, local);

/** Routes like `streamLeader`, except for a share of a scan, which is meant for this node's replica. */
export const streamLeaderOrShare: Route<{ readonly isShare: boolean }> = (services, name, local, request) =>
  request.isShare ? local : streamLeader({ isIdempotent: true })(services, name, local, request);

/** Routes like `streamLeader`. `instead` serves the request if the leader's release has no topics. */
export const topicLeader =
  <Request>(
    how: Forwarded,
    instead: (services: Services, request: Request, context: CallContext) => Promise<object>,
  ): Route<Request> =>
  (services, name, local, request) =>
  async (bytes, context) => {
    try {
      return await services.forwarding.bytes({ name, ...how }, local)(bytes, context);
    } catch (error) {
      if (!isUnknownMethod(error)) throw error;
      return encodeColdResponse(methods[name] as Method<unknown, object>, await instead(services, request, context));
    }
  };

type Configuring = ConfigChange | { readonly config: ConfigChange | undefined };

const configOf = (request: Configuring): ConfigChange | undefined => ('config' in request ? request.config : request);

function requireKafkaConfigs(text: string): void {
  if (text.length <= kafkaConfigsBytesMax && /^[ -~]*$/.test(text)) return;
  throw invalidField('kafka_configs', `kafka_configs has at most ${kafkaConfigsBytesMax} printable ASCII characters.`);
}

/** Checks the time setting and the limits here, before `route` passes the request on. */
export const checkingConfig =
  <Request extends Configuring>(route: Route<Request>): Route<Request> =>
  (services, name, local, request) =>
  async (bytes, context) => {
    const change = configOf(request);
    requireTimeSetting(change, services.featureLevel());
    requireKafkaConfigs(change?.kafkaConfigs ?? '');
    services.localLimits.require(change);
    requireSettingLevels(change, optionalSettingNames, services.featureLevel());
    return route(services, name, local, request)(bytes, context);
  };

/** Checks the feature level of a new name, which a leader of an earlier release would call invalid. */
export const checkingName =
  <Request>(route: Route<Request>): Route<Request & { readonly name: string }> =>
  (services, name, local, request) =>
  async (bytes, context) => {
    requireNameLevel(request.name, services.featureLevel());
    return route(services, name, local, request)(bytes, context);
  };

/** Checks the feature level for a deletion of records, which a leader of an earlier release would ignore and report as done. */
export const checkingDeletion =
  <Request extends { readonly deleteBeforeSeq?: number | undefined }>(route: Route<Request>): Route<Request> =>
  (services, name, local, request) =>
  async (bytes, context) => {
    if (request.deleteBeforeSeq !== undefined)
      requireFeatureLevel('a deletion of records', thirdFeatureLevel, services.featureLevel());
    return route(services, name, local, request)(bytes, context);
  };

/** Routes an append to the stream's leader. It counts against this node's limits while it is forwarded. */
export const appendLeader: Route<Buffer> = ({ forwarding, admission }, name, local) =>
  forwarding.bytes({ name, isIdempotent: false, reserve: (bytes) => admission.admitForwarded(bytes.length) }, local);

/** Routes a read to the stream's leader, within this node's read budget. With a bound, the local replica serves it if it can. */
export const pageSource =
  (decode: (bytes: Buffer) => { readonly maxBytes: number | undefined }): Route<Buffer> =>
  ({ forwarding, reads }, name, local) => {
    const holdPage: Forwarded['holdPage'] = (bytes, ...rest) => reads.holdForwarded(decode(bytes).maxBytes, ...rest);
    return forwarding.bytes({ name, isIdempotent: true, takesBound: true, holdPage }, local);
  };

/** Routes the read of a checkpoint, which only the leader may serve, within this node's read budget. */
export const checkpointLeader: Route<unknown> = ({ forwarding, reads }, name, local) => {
  const holdPage: Forwarded['holdPage'] = (_bytes, ...rest) => reads.holdForwarded(checkpointPageBytesMax, ...rest);
  return forwarding.bytes({ name, isIdempotent: true, holdPage }, local);
};

export const partitionLeader =
  (how: Forwarded): Route<OfPartition> =>
  ({ forwarding }, name, local, { partition }) =>
    forwarding.ofPartition({ name, ...how }, asPartitionId(partition), local);

/** Routes a read-only method to this node if it has a replica of the partition, and otherwise to the leader. */
export const anyReplica: Route<OfPartition> = (services, name, local, request) =>
  services.hasReplica(asPartitionId(request.partition))
    ? local
    : partitionLeader({ isIdempotent: true })(services, name, local, request);

export const namedNode: Route<{ readonly node: number }> = ({ toNode }, name, local, { node }) =>
  toNode(node, name, local);

export const metadataLeader =
  (how: Forwarded): Route<unknown> =>
  ({ forwarding }, name, local) =>
    forwarding.ofPartition({ name, ...how }, metadataPartition, local);

const systemLeader =
  (stream: SystemStream) =>
  (how: Forwarded): Route<unknown> =>
  ({ forwarding, router }, name, local) =>
    forwarding.ofPartition({ name, ...how }, router.partitionOf(stream), local);

/** Routes to the leader of the system stream that holds the pipelines. */
export const pipelinesLeader = systemLeader(systemStreams.pipelines);

/** Routes to the leader of the system stream that holds the consumer groups. */
export const groupCoordinator = systemLeader(systemStreams.groups);

/** Routes to the leader of the system stream that holds the rules, which evaluates them. */
export const alertsLeader = systemLeader(systemStreams.alerts);

/** Below `featureLevel` the stream's leader may not know the method, so this node responds. */
const systemLeaderFrom =
  (featureLevel: number, stream: SystemStream) =>
  (how: Forwarded): Route<unknown> =>
  (services, name, local, request) =>
    services.featureLevel() < featureLevel ? local : systemLeader(stream)(how)(services, name, local, request);

/** Routes to the leader of the system stream that holds the erasures. */
export const erasuresLeader = systemLeaderFrom(thirdFeatureLevel, systemStreams.erasures);

/** Routes a recovery to the same node, which keeps it apart from erasures. */
export const recoveryLeader = systemLeaderFrom(fifthFeatureLevel, systemStreams.erasures);

/** Routes to the leader of the system stream that holds the ingest rules. */
export const ingestRulesLeader = systemLeaderFrom(fourthFeatureLevel, systemStreams.ingestRules);

/** Routes to the leader of the system stream that holds the tokens, roles and users. */
export const accessLeader = systemLeaderFrom(fourthFeatureLevel, systemStreams.access);

/** Routes to the leader of the system stream that holds the dashboards and saved searches. */
export const dashboardsLeader = systemLeaderFrom(fourthFeatureLevel, systemStreams.dashboards);

/** Wraps the route of a heartbeat or a flush, whose wait must not hold up a node that drains. */
export const heartbeatTo =
  (leader: (how: Forwarded) => Route<unknown>): Route<unknown> =>
  (services, name, local, request) =>
  (bytes, context) => {
    const send = leader({ isIdempotent: true, isLasting: true })(services, name, local, request);
    return withAnySignal([context.signal, services.drain], (signal) => send(bytes, { ...context, signal }));
  };

/**
 * The node that takes the request checks it, because a leader of an older release would ignore the setting.
 *
 * @throws LogboomError INVALID_ARGUMENT, FEATURE_LEVEL_UNSUPPORTED
 */
function requireTimeSetting(change: ConfigChange | undefined, featureLevel: number): void {
  const { time, timeZone } = change ?? {};
  if (time && !timeModes.some((mode) => mode === time))
    throw invalidTimeSetting('time', time, `give one of ${timeModes.join(', ')}, or an empty text for none`);
  // Nodes and senders would each mean another zone by `local`.
  if (timeZone && (timeZone === 'local' || findTimeZone(timeZone) === undefined))
    throw invalidTimeSetting('time_zone', timeZone, 'give a name such as Europe/Berlin, or an offset such as +05:30');
  if ((time ?? timeZone) !== undefined) requireSettingLevel('time', featureLevel);
}

function invalidTimeSetting(field: string, value: string, advice: string): LogboomError {
  const message = `A topic's ${field} cannot be ${JSON.stringify(value.slice(0, 80))}: ${advice}.`;
  return invalidField(field, message);
}
