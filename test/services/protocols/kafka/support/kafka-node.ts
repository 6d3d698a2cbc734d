/** A node in this process, with the Kafka listener. */
import { startSecuredNode } from '../../../../support/secured-node.js';
import { startTestNode } from '../../../../support/test-node.js';
import { KafkaClient } from './kafka-client.js';
import type { SecuredNode, TestTokens } from '../../../../support/secured-node.js';
import type { TestNode } from '../../../../support/test-node.js';

export interface KafkaNode extends TestNode {
  /** A new connection; with a token, an authenticated one. */
  readonly connect: (token?: string) => Promise<KafkaClient>;
}

export async function startKafkaNode(flags: readonly string[] = [], directory?: string): Promise<KafkaNode> {
  return withKafka(await startTestNode({ flags: ['--kafka-enabled', ...flags], ...(directory && { directory }) }));
}

export async function startSecuredKafkaNode(
  tokens: TestTokens,
  flags: readonly string[] = [],
): Promise<KafkaNode & SecuredNode> {
  return withKafka(await startSecuredNode(tokens, ['--kafka-enabled', ...flags]));
}

function withKafka<Started extends TestNode>(started: Started): Started & KafkaNode {
  return { ...started, connect: (token?: string) => KafkaClient.connect(started.node.addresses.kafka, token) };
}
