/** Tells a client what its token allows, as Kafka's operations, in the responses that have a field for it. */
import { inParallel } from '../../../../lib/async/in-parallel.js';
import type { Caller } from '../../../../server/auth/authenticator.js';
import type { StreamPermission } from '../../../../server/auth/permissions.js';
import { describeCluster, metadata } from '../cluster/messages.js';
import { consumerGroupDescribe, describeGroups } from '../groups/messages.js';
import { handler, type Handler, type KafkaCall, type KafkaParts } from '../wire/handler.js';
import type { AnyApi, KafkaRequestOf, ResponseInit } from '../wire/schema.js';

type DescribedGroup = NonNullable<ResponseInit<typeof describeGroups>['groups']>[number];

const operations = {
  read: 1 << 3,
  write: 1 << 4,
  create: 1 << 5,
  delete: 1 << 6,
  alter: 1 << 7,
  describe: 1 << 8,
  clusterAction: 1 << 9,
  describeConfigs: 1 << 10,
  alterConfigs: 1 << 11,
  idempotentWrite: 1 << 12,
};

const concurrentGroups = 32;

const toDescribe = operations.describe | operations.describeConfigs;
const toAlter = operations.alter | operations.alterConfigs;

function onTopic(caller: Caller, topic: string): number {
  const given = (permission: StreamPermission, bits: number): number =>
    caller.mayOn(topic, [permission]) ? bits | toDescribe : 0;
  return (
    given('read', operations.read) |
    given('append', operations.write) |
    given('admin', operations.create | operations.delete | toAlter)
  );
}

function onCluster(caller: Caller): number {
  const creating = caller.mayOn('*', ['admin']) ? operations.create : 0;
  const changing = caller.mayOnCluster(['admin']) ? toAlter | operations.clusterAction : 0;
  return toDescribe | operations.idempotentWrite | creating | changing;
}

/** Whoever gets the description of a group may join it too. A group without topics is deleted by its name. */
async function onGroup({ api }: KafkaParts, caller: Caller, name: string, { context }: KafkaCall): Promise<number> {
  const described = await api.call('DescribeGroup', { group: name }, context).catch(() => undefined);
  const topics = described?.group?.topics ?? [];
  const mayDelete = (topics.length > 0 ? topics : [name]).every((topic) => caller.mayOn(topic, ['admin']));
  return operations.read | operations.describe | (mayDelete ? operations.delete : 0);
}

/** Returns the handlers, of which those that describe topics, the cluster or groups now add the operations on request. */
export function withAuthorizedOperations(parts: KafkaParts, handlers: readonly Handler[]): Handler[] {
  const extended = new Map<AnyApi, Handler>();
  const extend = <Api extends AnyApi>(
    api: Api,
    isAsked: (request: KafkaRequestOf<Api>) => boolean,
    fieldsOf: (caller: Caller, response: ResponseInit<Api>, call: KafkaCall) => object | Promise<object>,
  ): void => {
    const plain = handlers.find((each) => each.api === api);
    const serve = async (request: KafkaRequestOf<Api>, call: KafkaCall): Promise<ResponseInit<Api>> => {
      const response = (await plain?.serve(request, call)) as ResponseInit<Api>;
      if (!isAsked(request)) return response;
      const caller = parts.authenticator.enter(api.name, call.context.authorization, () => {});
      try {
        return Object.assign({}, response, await fieldsOf(caller, response, call));
      } finally {
        caller.leave();
      }
    };
    extended.set(api, handler(api, serve));
  };
  extend(
    metadata,
    (request) => request.includeTopicAuthorizedOperations || request.includeClusterAuthorizedOperations,
    (caller, { topics = [] }) => ({
      clusterAuthorizedOperations: onCluster(caller),
      topics: topics.map((topic) => ({ ...topic, topicAuthorizedOperations: onTopic(caller, topic.name ?? '') })),
    }),
  );
  extend(
    describeCluster,
    (request) => request.includeClusterAuthorizedOperations,
    (caller) => ({ clusterAuthorizedOperations: onCluster(caller) }),
  );
  const ofGroups = async (
    caller: Caller,
    { groups = [] }: { readonly groups?: readonly Pick<DescribedGroup, 'errorCode' | 'groupId'>[] | undefined },
    call: KafkaCall,
  ): Promise<object> => ({
    groups: await inParallel(groups, { width: concurrentGroups, signal: call.context.signal }, async (group) =>
      group.errorCode
        ? group
        : { ...group, authorizedOperations: await onGroup(parts, caller, group.groupId ?? '', call) },
    ),
  });
  extend(describeGroups, (request) => request.includeAuthorizedOperations, ofGroups);
  extend(consumerGroupDescribe, (request) => request.includeAuthorizedOperations, ofGroups);
  return handlers.map((each) => extended.get(each.api) ?? each);
}
