/** Which node carries out a unary method. */
import { withAnySignal } from '../../lib/async/abort.js';
import { requireFeatureLevel, thirdFeatureLevel } from '../../lib/base/feature-level.js';
import { asPartitionId } from '../../lib/base/ids.js';
import { systemStreams, type SystemStream } from '../../lib/base/shards.js';
import { optionalSettingNames, requireSettingLevels } from '../../lib/base/topic-settings.js';
import { metadataPartition } from '../cluster/common/replicas.js';
import { methods, type Method, type MethodName } from '../../lib/proto/methods.js';
import { checkpointPageBytesMax, type ConfigChange } from '../../core/streams/index.js';
import type { CallContext, UnaryMethod } from './common/context.js';
import type { ForwardedMethod } from './forwarding/forwarding.js';
import type { Services } from './services.js';
import { isUnknownMethod } from './topics/released-leader.js';
import { requireTimeSetting } from './topics/time-setting.js';
import { encodeColdResponse } from './wire/cold-responses.js';

type Encoded = UnaryMethod<Buffer, Buffer>;

/** Wraps `local`, which carries the request out on this node, in the way to the node that is to do so. */
export type Route<Request> = (services: Services, name: MethodName, local: Encoded, request: Request) => Encoded;

type Forwarded = Omit<ForwardedMethod, 'name'>;

interface OfPartition {
  readonly partition: number;
}

/** The node that was asked; the method may ask others itself. */
export const thisNode: Route<unknown> = (_services, _name, local) => local;

/** The leader of the partition of the stream that the request names in field 1. */
export const streamLeader =
  (how: Forwarded): Route<unknown> =>
  ({ forwarding }, name, local) =>
    forwarding.bytes({ name, ...how }, local);

/** The same for a topic. `instead` serves when that leader knows no topics. */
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

/** Checks the time setting and the limits here, before `route` passes the request on. */
export const checkingConfig =
  <Request extends Configuring>(route: Route<Request>): Route<Request> =>
  (services, name, local, request) =>
  async (bytes, context) => {
    const change = configOf(request);
    requireTimeSetting(change, services.featureLevel());
    services.localLimits.require(change);
    requireSettingLevels(change, optionalSettingNames, services.featureLevel());
    return route(services, name, local, request)(bytes, context);
  };

/** The same for a deletion of records, which a leader of an earlier release would pass over, and report as done. */
export const checkingDeletion =
  <Request extends { readonly deleteBeforeSeq?: number | undefined }>(route: Route<Request>): Route<Request> =>
  (services, name, local, request) =>
  async (bytes, context) => {
    if (request.deleteBeforeSeq !== undefined)
      requireFeatureLevel('a deletion of records', thirdFeatureLevel, services.featureLevel());
    return route(services, name, local, request)(bytes, context);
  };

/** The stream's leader for an append, which counts against this node's limits while it is passed on. */
export const appendLeader: Route<Buffer> = ({ forwarding, admission }, name, local) =>
  forwarding.bytes({ name, isIdempotent: false, reserve: (bytes) => admission.admit(bytes.length) }, local);

/** The same for a page, which counts against this node's read budget. With a bound, the replica here answers if it can. */
export const pageSource =
  (decode: (bytes: Buffer) => { readonly maxBytes: number | undefined }): Route<Buffer> =>
  ({ forwarding, reads }, name, local) => {
    const holdPage: Forwarded['holdPage'] = (bytes, ...rest) => reads.holdForwarded(decode(bytes).maxBytes, ...rest);
    return forwarding.bytes({ name, isIdempotent: true, takesBound: true, holdPage }, local);
  };

/** The same for a page of a checkpoint, which only the leader answers. */
export const checkpointLeader: Route<unknown> = ({ forwarding, reads }, name, local) => {
  const holdPage: Forwarded['holdPage'] = (_bytes, ...rest) => reads.holdForwarded(checkpointPageBytesMax, ...rest);
  return forwarding.bytes({ name, isIdempotent: true, holdPage }, local);
};

export const partitionLeader =
  (how: Forwarded): Route<OfPartition> =>
  ({ forwarding }, name, local, { partition }) =>
    forwarding.ofPartition({ name, ...how }, asPartitionId(partition), local);

/** This node if it has a replica of the partition, otherwise the leader. For methods that change nothing. */
export const anyReplica: Route<OfPartition> = (services, name, local, request) =>
  services.hasReplica(asPartitionId(request.partition))
    ? local
    : partitionLeader({ isIdempotent: true })(services, name, local, request);

export const metadataLeader =
  (how: Forwarded): Route<unknown> =>
  ({ forwarding }, name, local) =>
    forwarding.ofPartition({ name, ...how }, metadataPartition, local);

const systemLeader =
  (stream: SystemStream) =>
  (how: Forwarded): Route<unknown> =>
  ({ forwarding, router }, name, local) =>
    forwarding.ofPartition({ name, ...how }, router.partitionOf(stream), local);

/** The leader of the system stream that holds the pipelines. */
export const pipelinesLeader = systemLeader(systemStreams.pipelines);

/** The leader of the system stream that holds the consumer groups. */
export const groupCoordinator = systemLeader(systemStreams.groups);

/** The leader of the system stream that holds the rules, which evaluates them. */
export const alertsLeader = systemLeader(systemStreams.alerts);

/** The leader of the system stream that holds the erasures. Below level 3 it may not know the method, so this node answers. */
export const erasuresLeader =
  (how: Forwarded): Route<unknown> =>
  (services, name, local, request) =>
    services.featureLevel() < thirdFeatureLevel
      ? local
      : systemLeader(systemStreams.erasures)(how)(services, name, local, request);

/** One of these for a heartbeat or a flush, whose wait must not hold up a node that drains. */
export const heartbeatTo =
  (leader: (how: Forwarded) => Route<unknown>): Route<unknown> =>
  (services, name, local, request) =>
  (bytes, context) => {
    const send = leader({ isIdempotent: true, isLasting: true })(services, name, local, request);
    return withAnySignal([context.signal, services.drain], (signal) => send(bytes, { ...context, signal }));
  };
