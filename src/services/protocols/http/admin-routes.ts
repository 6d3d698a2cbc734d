/** Topics and the status of the cluster: the methods of the gRPC API, with the field names of proto/. */
import { z } from 'zod';
import type { Api } from '../../../server/api/api.js';
import { leaderOf } from '../../../server/api/diagnosis/reports.js';
import { withoutRepository } from '../../../server/api/diagnosis/trim-advice.js';
import { explainTrim } from '../../../server/api/diagnosis/trim-explanation.js';
import type { UpdateTopicRequest } from '../../../lib/proto/generated/logboom/v1/topics.js';
import type { Route } from './server/exchange.js';
import { bodyOf, route } from './server/json-route.js';

const uint32Max = 0xffff_ffff;

const topicChange = z.strictObject({
  shards: z.int().min(1).max(uint32Max).optional(),
  retention_age_ms: z.int().min(0).optional(),
  retention_bytes: z.int().min(0).optional(),
  index_disabled: z.boolean().optional(),
  time: z.string().optional(),
  time_zone: z.string().optional(),
  local_age_ms: z.int().min(0).optional(),
  local_bytes: z.int().min(0).optional(),
  rate_limit: z.int().min(0).optional(),
});
const newTopic = topicChange.extend({ name: z.string(), if_not_exists: z.boolean().optional() });

export function adminRoutes(api: Api): Route[] {
  return [
    route('GET', '/v1/topics', ['prefix', 'limit', 'page_token'], async ({ context }, query) => {
      const request = {
        prefix: query.text('prefix'),
        limit: query.count('limit', uint32Max),
        pageToken: query.text('page_token'),
      };
      return [200, await api.call('ListTopics', request, context)];
    }),
    route('POST', '/v1/topics', [], async (exchange) => {
      const { name, shards, if_not_exists: ifNotExists, ...body } = await bodyOf(exchange, newTopic);
      const config = configOf(body);
      const { topic, created } = await api.call('CreateTopic', { name, shards, config, ifNotExists }, exchange.context);
      return [created ? 201 : 200, topic];
    }),
    route('GET', '/v1/topics/:topic', [], async ({ topic: name, context }) => [
      200,
      (await api.call('GetTopic', { name }, context)).topic,
    ]),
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

function configOf(body: z.infer<typeof topicChange>): Omit<UpdateTopicRequest, 'name' | 'shards'> {
  return {
    retentionAgeMs: body.retention_age_ms,
    retentionBytes: body.retention_bytes,
    indexDisabled: body.index_disabled,
    time: body.time,
    timeZone: body.time_zone,
    localAgeMs: body.local_age_ms,
    localBytes: body.local_bytes,
    rateLimit: body.rate_limit,
  };
}
