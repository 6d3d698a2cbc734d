import { expect, test } from 'vitest';
import { apiVersions } from '../../../../src/services/protocols/kafka/server/messages.js';
import { startKafkaNode } from './support/kafka-node.js';

test('the versions that librdkafka depends on are advertised, and transactions and KIP-848 are not', async () => {
  const { connect } = await startKafkaNode();
  const { apiKeys } = await (await connect()).call(apiVersions, {});
  const ranges = new Map(apiKeys.map(({ apiKey, minVersion, maxVersion }) => [apiKey, [minVersion, maxVersion]]));
  expect(ranges.get(0), 'Produce from 0, or it does not compress').toEqual([0, 8]);
  expect(ranges.get(11)?.[0], 'JoinGroup from 0, or it joins no group').toBe(0);
  expect(ranges.get(1)?.[1], 'Fetch 12, which 2.6.0 sends in any case').toBe(12);
  expect([24, 25, 26, 28, 68].filter((key) => ranges.has(key))).toEqual([]);
});
