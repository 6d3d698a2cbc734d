/** A consumer group of confluent-kafka, over TLS and SASL. It must get every record, and may get some again after a failover. */
import { until } from '../../integration/support/placement.js';
import { driverFile, Program } from '../../integration/third-party/kafka/programs.js';
import type { AuditedTopic } from '../audited-topic.js';
import { stallMs, type Run, type Workload } from '../run.js';
import type { Site } from '../site.js';

interface Group {
  readonly python: string;
  readonly topic: AuditedTopic;
  readonly members: number;
}

export async function kafkaGroup(run: Run, site: Site, { python, topic, members }: Group): Promise<Workload> {
  const group = `${topic.name}-readers`;
  const settings = JSON.stringify({
    'security.protocol': 'SASL_SSL',
    'ssl.ca.location': site.caFile,
    'sasl.mechanism': 'PLAIN',
    'sasl.username': 'token',
    'sasl.password': site.as('reader').token,
    // These are librdkafka's defaults. The driver commits ten times as often, which on a busy machine holds up its heartbeats.
    'auto.commit.interval.ms': 5000,
    'heartbeat.interval.ms': 3000,
    'session.timeout.ms': 45_000,
  });
  const command = [python, driverFile('confluent-kafka/driver.py'), 'consume', site.brokers, topic.name, group];
  const consumers = Array.from({ length: members }, () => new Program(command, { CONSUMER_SETTINGS: settings }));
  // The group exists once a member has joined.
  await until(`the hold of ${group}`, () => site.owner.groups.hold(group, { topic: topic.name, bytes: 2 ** 30 }));
  const delivered = (): number => consumers.reduce((sum, { lines }) => sum + lines.length, 0);
  return {
    name: `Kafka group ${group}`,
    async work() {
      const name = `records to ${group}`;
      for (let movedMs = Date.now(); await run.pause(1000);) {
        // The hold would hide a group that stands still for most of the run.
        const isStalled = Date.now() - movedMs > stallMs;
        if (isStalled) run.found('a Kafka group stands still', `${group} has got nothing for ${stallMs} ms`);
        if (isStalled || delivered() !== run.done.get(name)) movedMs = Date.now();
        run.done.set(name, delivered());
        for (const consumer of consumers) await consumer.until(() => {});
      }
    },
    async check() {
      const all = topic.ledger.retained.map((range) => ({ ...range, from: 0 }));
      await until(`${group} has committed everything`, async () => {
        const { shards } = await site.owner.groups.describe(group);
        if (shards.length === all.length && shards.every(({ lagRecords }) => lagRecords === 0)) return true;
        throw new Error(JSON.stringify(shards));
      });
      await Promise.all(consumers.map((consumer) => consumer.stop()));
      const reading = topic.ledger.reading(group, all, { mayRepeat: true });
      for (const line of consumers.flatMap(({ lines }) => lines)) {
        const [, shard, seq, text = line] = /^(\d+) (\d+) \S* (.*)$/s.exec(line) ?? [];
        reading.take({ shard: Number(shard), seq: Number(seq), text });
      }
      reading.end();
      return `${delivered()} deliveries of ${all.reduce((sum, { to }) => sum + to, 0)} records`;
    },
  };
}
