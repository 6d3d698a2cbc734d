/** Every method of proto/logboom/v1 by its name, with its path and the codecs of its messages. */
import { codecOf, requestCodecOf, type MessageCodec, type GeneratedMessage, type Init, type ValueOf } from './codec.js';
import { AccessServiceDefinition } from './generated/logboom/v1/access.js';
import { AgentServiceDefinition } from './generated/logboom/v1/agents.js';
import { AlertServiceDefinition } from './generated/logboom/v1/alerts.js';
import { ClusterServiceDefinition } from './generated/logboom/v1/cluster.js';
import { DashboardServiceDefinition } from './generated/logboom/v1/dashboards.js';
import { ErasureServiceDefinition } from './generated/logboom/v1/erasures.js';
import { ExportServiceDefinition } from './generated/logboom/v1/exports.js';
import { GroupServiceDefinition } from './generated/logboom/v1/groups.js';
import { IngestRuleServiceDefinition } from './generated/logboom/v1/ingest_rules.js';
import { OwnerServiceDefinition } from './generated/logboom/v1/owners.js';
import { QueryServiceDefinition } from './generated/logboom/v1/query.js';
import { RecoveryServiceDefinition } from './generated/logboom/v1/recovery.js';
import { SqlServiceDefinition } from './generated/logboom/v1/sql.js';
import { StreamServiceDefinition } from './generated/logboom/v1/streams.js';
import { TopicServiceDefinition } from './generated/logboom/v1/topics.js';
import * as hot from './hot-messages.js';

const services = [
  StreamServiceDefinition,
  TopicServiceDefinition,
  GroupServiceDefinition,
  ExportServiceDefinition,
  OwnerServiceDefinition,
  QueryServiceDefinition,
  SqlServiceDefinition,
  AlertServiceDefinition,
  ErasureServiceDefinition,
  RecoveryServiceDefinition,
  IngestRuleServiceDefinition,
  AccessServiceDefinition,
  DashboardServiceDefinition,
  AgentServiceDefinition,
  ClusterServiceDefinition,
] as const;

/** These methods carry records, which the generated codecs would decode one by one. */
const hotCodecs = {
  Append: { request: hot.appendRequest, response: hot.appendResponse },
  AppendSession: { request: hot.appendSessionRequest, response: hot.appendSessionResponse },
  Read: { request: hot.readRequest, response: hot.readResponse },
  Tail: { request: hot.tailRequest, response: hot.tailResponse },
  GetContext: { request: hot.getContextRequest, response: hot.getContextResponse },
  ReadTopic: { request: hot.readTopicRequest, response: hot.readTopicResponse },
  ReadArchive: { request: hot.readArchiveRequest, response: hot.readArchiveResponse },
  TailTopic: { request: hot.tailTopicRequest, response: hot.tailTopicResponse },
};

type DefinitionsOf<Service> = Service extends { readonly methods: infer Methods } ? Methods[keyof Methods] : never;
type Definition = DefinitionsOf<(typeof services)[number]>;
type Named<Name> = Extract<Definition, { readonly name: Name }>;
type NamesOf<Shape> = Extract<Definition, Shape>['name'];

export type MethodName = Definition['name'];
export type ServiceName = (typeof services)[number]['name'];
export type MethodNameOf<Name extends ServiceName> = {
  [Service in (typeof services)[number] as Service['name']]: Extract<DefinitionsOf<Service>, Definition>['name'];
}[Name];
export type HotMethodName = keyof typeof hotCodecs;
export type UnaryMethodName = NamesOf<{ requestStream: false; responseStream: false }>;
export type ServerStreamMethodName = NamesOf<{ requestStream: false; responseStream: true }>;

type Codecs = {
  [Name in MethodName]: Name extends HotMethodName
    ? (typeof hotCodecs)[Name]
    : { request: Named<Name>['requestType']; response: Named<Name>['responseType'] };
};
export type RequestOf<Name extends MethodName> = { [Each in MethodName]: ValueOf<Codecs[Each]['request']> }[Name];
export type ResponseOf<Name extends MethodName> = { [Each in MethodName]: ValueOf<Codecs[Each]['response']> }[Name];
/** A request as a caller writes it. */
export type RequestInit<Name extends MethodName> = Requests[Name];
type Requests = { [Name in MethodName]: Init<RequestOf<Name>> };

export interface Method<Request = unknown, Response = unknown> {
  readonly name: MethodName;
  /** The service's name with its package: `logboom.v1.StreamService`. */
  readonly service: string;
  /** The path of a gRPC call: `/logboom.v1.StreamService/Append`. */
  readonly path: string;
  /** Which sides send a stream of messages: neither, the server, both. */
  readonly kind: 'unary' | 'serverStream' | 'bidi';
  /** Whether the method carries records. */
  readonly isHot: boolean;
  readonly request: MessageCodec<Request>;
  readonly response: MessageCodec<Response>;
}

function methodOf(service: string, definition: Definition): Method {
  const { name, requestStream, responseStream } = definition;
  const codecs = (hotCodecs as Partial<Record<MethodName, Pick<Method, 'request' | 'response'>>>)[name] ?? {
    request: requestCodecOf(definition.requestType as GeneratedMessage<unknown>),
    response: codecOf(definition.responseType as GeneratedMessage<unknown>),
  };
  const kind = requestStream ? 'bidi' : responseStream ? 'serverStream' : 'unary';
  return { name, service, path: `/${service}/${name}`, kind, isHot: name in hotCodecs, ...codecs };
}

export const allMethods: readonly Method[] = services.flatMap(({ fullName, methods }) =>
  Object.values<Definition>(methods).map((definition) => methodOf(fullName, definition)),
);

export const methods = Object.fromEntries(allMethods.map((method) => [method.name, method])) as {
  readonly [Name in MethodName]: Method<RequestOf<Name>, ResponseOf<Name>>;
};
