/** The types of the methods' implementations, derived from proto/. */
import type { Init } from '../../../lib/proto/codec.js';
import type * as proto from '../../../lib/proto/methods.js';
import type { StreamMethod, UnaryMethod } from './context.js';

/** Methods that carry records take and return bytes: objects were measured to cost a quarter of the throughput. */
export type MethodInput<Name extends proto.MethodName> = Name extends proto.HotMethodName
  ? Buffer
  : proto.RequestOf<Name>;
/** A Buffer is a message that is encoded already. */
export type MethodOutput<Name extends proto.MethodName> = Name extends proto.HotMethodName
  ? Buffer
  : Init<proto.ResponseOf<Name>> | Buffer;

/** The services of proto/ that a `NodeService` in src/services implements. This layer implements the other four itself. */
export type NodeServiceName = Exclude<
  proto.ServiceName,
  'StreamService' | 'TopicService' | 'AgentService' | 'ClusterService'
>;

/** One function for each method of a service: `listErasures` implements `ListErasures`. */
export type ServiceMethods<Service extends NodeServiceName> = {
  readonly [Name in proto.MethodNameOf<Service> as Uncapitalize<Name>]: Name extends proto.UnaryMethodName
    ? UnaryMethod<MethodInput<Name>, MethodOutput<Name>>
    : StreamMethod<MethodInput<Name>, MethodOutput<Name>>;
};
