/** An application appends with the client library, exactly once. Its topic has no retention, so this history grows for the whole run. */
import type { TopicAppender } from '../../../src/client/index.js';
import { patienceMs } from '../../support/patience.js';
import { AuditedTopic } from '../audited-topic.js';
import type { Run, Workload } from '../run.js';
import type { Site } from '../site.js';

const keyOf = (line: string): string => line.split(' ', 1).join();

export class Orders implements Workload {
  readonly name = 'the application';
  readonly topic: AuditedTopic;
  readonly #run: Run;
  readonly #appender: TopicAppender;
  #count = 0;

  private constructor(run: Run, topic: AuditedTopic, appender: TopicAppender) {
    this.topic = topic;
    this.#run = run;
    this.#appender = appender;
  }

  static async create(run: Run, site: Site): Promise<Orders> {
    const topic = await AuditedTopic.create(run, site, {
      name: 'orders',
      shards: 2,
      delivery: 'exactly once',
      retentionMs: 0,
      keyOf: ({ text }) => keyOf(text),
    });
    const client = site.cluster.client(site.as('sender'));
    return new Orders(run, topic, await client.topicAppender(topic.name, { giveUpAfterMs: patienceMs }));
  }

  /** Appends a line of logfmt with these fields, and answers its key. */
  async append(fields: string): Promise<string> {
    const value = `order=${this.#count++} ${fields}`;
    const key = keyOf(value);
    this.topic.ledger.sent(key, value);
    const { shard, seq } = await this.#appender.append({ value, key });
    this.topic.ledger.acknowledged(key, { shard, seq });
    this.#run.count('orders');
    return key;
  }

  async work(): Promise<void> {
    const random = this.#run.random();
    const order = (): Promise<string> =>
      this.append(`customer=c${random.below(1000)} basket=${random.bytes(24).toString('hex')}`);
    const orderSome = async (): Promise<void> => {
      while (await this.#run.rest(random.below(400))) await order();
    };
    await Promise.all(Array.from({ length: 4 }, orderSome));
  }
}
