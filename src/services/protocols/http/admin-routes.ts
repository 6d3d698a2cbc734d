/** These routes expose the gRPC methods for topics, groups and cluster status, with the field names of proto/. */
import * as z from 'zod';
import { countExpiring, sumOfExpiring, type ShardForecast } from '../../../core/retention/forecast.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import {
  leavesRetentionOpen,
  mapSettings,
  protoFieldOf,
  publicSettingNames,
  topicSettings,
  type TopicSettingName,
  type TopicSettings,
} from '../../../lib/base/topic-settings.js';
import { parseBytes, parseDurationMs, type Quantity } from '../../../lib/base/units.js';
import { GroupProtocol, type GroupSummary } from '../../../lib/proto/generated/logboom/v1/groups.js';
import type { Api } from '../../../server/api/for-protocols.js';
import { leaderOf } from '../../../server/api/diagnosis/reports.js';
import { explainTrim, withoutRepository } from '../../../server/api/diagnosis/trim-explanation.js';
import type { ListenerParts } from '../common/listener.js';
import { isSet } from './records/read-query.js';
import type { HttpRoute } from './server/exchange.js';
import { bodyOf, route, setStalenessHeader } from './server/json-route.js';
import { badParameter, type UrlParameters } from './server/query.js';

const uint32Max = 0xffff_ffff;

const unsigned = z.int().min(0);
const schemaOfKind = { duration: unsigned, size: unsigned, rate: unsigned, boolean: z.boolean(), text: z.string() };

const topicChange = z.strictObject({
  shards: z.int().min(1).max(uint32Max).optional(),
  ...Object.fromEntries(
    publicSettingNames.map((name) => [protoFieldOf(name), schemaOfKind[topicSettings[name].kind].optional()]),
  ),
});
const newTopic = topicChange.extend({ name: z.string(), if_not_exists: z.boolean().optional() });

export function adminRoutes(api: Api): HttpRoute[] {
  return [
    route('GET', '/v1/topics', ['prefix', 'limit', 'page_token', 'stale'], async (exchange, query) => {
      const request = {
        prefix: query.text('prefix'),
        limit: query.count('limit', uint32Max),
        pageToken: query.text('page_token'),
        stale: isSet(query, 'stale'),
      };
      const page = await api.call('ListTopics', request, exchange.context);
      setStalenessHeader(exchange, page);
      return [200, page];
    }),
    route('POST', '/v1/topics', [], async (exchange) => {
      const { name, shards, if_not_exists: ifNotExists, ...body } = await bodyOf(exchange, newTopic);
      const config = configOf(body);
      const request = { name, shards, config, ifNotExists, defaultRetention: leavesRetentionOpen(config) };
      const { topic, created } = await api.call('CreateTopic', request, exchange.context);
      return [created ? 201 : 200, topic];
    }),
    route('GET', '/v1/topics/:topic', ['stale'], async (exchange, query) => {
      const request = { name: exchange.topic, stale: isSet(query, 'stale') };
      const { topic, staleness } = await api.call('GetTopic', request, exchange.context);
      setStalenessHeader(exchange, { staleness });
      return [200, { ...topic, staleness }];
    }),
    route('PATCH', '/v1/topics/:topic', [], async (exchange) => {
      const { shards, ...body } = await bodyOf(exchange, topicChange);
      const config = configOf(body);
      const { topic } = await api.call('UpdateTopic', { name: exchange.topic, shards, ...config }, exchange.context);
      return [200, topic];
    }),
    route('DELETE', '/v1/topics/:topic', ['expected_epoch'], async ({ topic: name, context }, query) => {
      await api.call('DeleteTopic', { name, expectedEpoch: query.count('expected_epoch') }, context);
      return [204, undefined];
    }),
    route('GET', '/v1/growth', [], async ({ context }) => [200, await api.call('DescribeGrowth', {}, context)]),
    route('GET', '/v1/cluster', [], async ({ context }) => {
      const { cluster, partitions, findings, membership } = await api.call('Diagnose', {}, context);
      const lacking = withoutRepository(cluster?.nodes ?? [], partitions.map(leaderOf));
      const explained = partitions.map((partition) => ({ ...partition, trim: explainTrim(partition, lacking) }));
      return [200, { ...cluster, partitions: explained, findings, membership }];
    }),
  ];
}

function configOf(body: Readonly<Record<string, TopicSettings[TopicSettingName]>>): TopicSettings {
  return mapSettings(publicSettingNames, (name) => body[protoFieldOf(name)]);
}

/** These routes prepare a shorter retention as `logboom topic update` does: they count what would go, and take snapshots. */
export function retentionRoutes({ api, environment }: ListenerParts): HttpRoute[] {
  return [
    route('GET', '/v1/topics/:topic/retention-forecast', ['age', 'bytes'], async ({ topic: name, context }, query) => {
      const [age, bytes] = [limitOf(query, 'age', parseDurationMs), limitOf(query, 'bytes', parseBytes)];
      const { topic } = await api.call('GetTopic', { name }, context);
      const limits = {
        retentionAgeMs: age ?? topic?.config?.retentionAgeMs ?? 0,
        retentionBytes: bytes ?? topic?.config?.retentionBytes ?? 0,
      };
      const forecasts: ShardForecast[] = [];
      try {
        for (const shard of topic?.shards ?? []) {
          const forecast = await countExpiring(shard, limits, environment.clock.wallMs(), async (read) => {
            const start = 'sinceMs' in read ? { sinceUnixMs: read.sinceMs } : { fromSeq: read.fromSeq };
            const request = { stream: shard.name, ...start, limit: read.limit, maxBytes: read.maxBytes };
            const [slice] = (await api.call('Read', request, context)).batches;
            return slice && { fromSeq: slice.firstSeq + slice.windowOffset, count: slice.windowCount };
          });
          forecasts.push(forecast);
        }
      } catch (error) {
        // Somebody who may change a topic, but cannot read it, must still be able to make the change.
        if (!isLogboomError(error)) throw error;
        return [200, { ...limits, problem: error.message }];
      }
      return [200, { ...limits, deletes: sumOfExpiring(forecasts) }];
    }),
    route('GET', '/v1/snapshots', ['partition'], async ({ context }, query) => [
      200,
      await api.call('ListSnapshots', { partition: partitionOf(query) }, context),
    ]),
    route('POST', '/v1/snapshots', ['partition'], async ({ context }, query) => [
      200,
      await api.call('CreateSnapshot', { partition: partitionOf(query) }, context),
    ]),
  ];
}

function limitOf<Name extends string>(
  query: UrlParameters<Name>,
  name: Name,
  parse: (text: string) => Quantity,
): number | undefined {
  const text = query.text(name);
  const limit = text === undefined ? undefined : parse(text);
  if (typeof limit === 'object') throw badParameter(name, limit.problem);
  return limit;
}

function partitionOf(query: UrlParameters<'partition'>): number {
  const partition = query.count('partition', 0xffff_ffff);
  if (partition === undefined) throw badParameter('partition', 'is missing');
  return partition;
}

const protocolNames: ReadonlyMap<number, string> = new Map([
  [GroupProtocol.GROUP_PROTOCOL_NATIVE, 'native'],
  [GroupProtocol.GROUP_PROTOCOL_KAFKA, 'kafka'],
]);

const summaryOf = (group: GroupSummary): object => ({
  ...group,
  protocol: protocolNames.get(group.protocol) ?? 'none',
});

/** `/v1/groups`: consumer groups with their lag, with the field names of proto/. */
export function groupRoutes(api: Api): HttpRoute[] {
  return [
    route('GET', '/v1/groups', ['topic', 'with_lag', 'limit', 'page_token'], async ({ context }, query) => {
      const request = {
        topic: query.text('topic'),
        withLag: isSet(query, 'with_lag'),
        pageSize: query.count('limit', 1000),
        pageToken: query.text('page_token'),
      };
      const { groups, nextPageToken } = await api.call('ListGroups', request, context);
      return [200, { groups: groups.map(summaryOf), nextPageToken }];
    }),
    route('GET', '/v1/groups/:name', [], async ({ params, context }) => {
      const { group, ...details } = await api.call('DescribeGroup', { group: params['name'] }, context);
      return [200, { ...(group && summaryOf(group)), ...details }];
    }),
  ];
}
