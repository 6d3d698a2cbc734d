/** These routes expose the gRPC methods for topics and cluster status, with the field names of proto/. */
import * as z from 'zod';
import {
  leavesRetentionOpen,
  mapSettings,
  protoFieldOf,
  publicSettingNames,
  topicSettings,
  type TopicSettingName,
  type TopicSettings,
} from '../../../lib/base/topic-settings.js';
import type { Api } from '../../../server/api/for-protocols.js';
import { leaderOf } from '../../../server/api/diagnosis/reports.js';
import { explainTrim, withoutRepository } from '../../../server/api/diagnosis/trim-explanation.js';
import type { HttpRoute } from './server/exchange.js';
import { bodyOf, route } from './server/json-route.js';
import { setStalenessHeader } from './server/staleness.js';
import { isSet } from './records/read-query.js';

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
