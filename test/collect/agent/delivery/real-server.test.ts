import { rm } from 'node:fs/promises';
import { describe, expect, onTestFinished, test } from 'vitest';
import { AgentDelivery } from '../../../../src/collect/agent/delivery/delivery.js';
import { serverOf } from '../../../../src/collect/agent/delivery/server.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { ledgerTopic } from '../../../../src/lib/base/shards.js';
import { LogboomClient } from '../../../../src/client/index.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { startTestNode } from '../../../support/test-node.js';
import { LineLog } from '../support/line-source.js';

async function startServer(flags: string[] = []) {
  const { node } = await startTestNode({ flags });
  const client = new LogboomClient({ address: node.addresses.grpc });
  onTestFinished(() => client.close());
  const fatal: Error[] = [];
  const run = async (stateDirectory: string): Promise<AgentDelivery> => {
    const identity = { identity: 'web-1', labels: { host: 'web-1' } };
    const onFatal = (error: Error): void => void fatal.push(error);
    const delivery = await AgentDelivery.open({
      server: serverOf(client),
      stateDirectory,
      logger: noLogger,
      onFatal,
      ...identity,
    });
    onTestFinished(() => delivery.close(0));
    return delivery;
  };
  const texts = async (topic: string): Promise<string[]> => {
    const all: string[] = [];
    for await (const record of client.readTopic(topic)) all.push(record.text);
    return all;
  };
  return { client, fatal, run, texts };
}

describe('delivery to a real server', () => {
  test('goes on through a lost state directory, a move, a deleted topic, and gives way to a rival', async () => {
    const { client, fatal, run, texts } = await startServer(['--limits-batch-records=500']);
    const stateDirectory = await temporaryDirectory();
    const log = new LineLog('app').write(2000).lose();
    const written = (): string[] => log.lines.filter((line) => line !== 'lost');

    const first = await run(stateDirectory);
    log.addTo(first, 'logs');
    await first.close(60_000);
    expect(await texts('logs')).toEqual(written());
    const entries = (await texts(ledgerTopic)).map((text) => JSON.parse(text) as unknown);
    expect(entries).toMatchObject([{ cause: 'truncated', source: 'app', topic: 'logs', bytes: 100, agent: 'web-1' }]);

    await rm(stateDirectory, { recursive: true });
    await client.topics.update('logs', { shards: 8 });
    const second = await run(stateDirectory);
    log.write(10).addTo(second, 'logs');
    await second.close(60_000);
    expect(await texts('logs')).toEqual(written());

    const third = await run(stateDirectory);
    log.write(3).addTo(third, 'moved');
    await expect.poll(() => third.status().sources[0]?.storedRecords).toBe(3);
    expect(await texts('moved')).toEqual(written().slice(-3));

    await client.topics.delete('moved');
    log.write(2);
    await expect.poll(() => third.status().sources[0]?.storedRecords).toBe(5);
    expect(await texts('moved')).toEqual(written().slice(-2));

    const rival = await run(await temporaryDirectory());
    expect([...(await rival.saved('moved')).keys()]).toEqual(['app']);
    log.write(1);
    await expect.poll(() => fatal.length).toBe(1);
    expect(fatal[0]?.message).toContain('another agent with the identity "web-1"');
    expect(await texts('moved')).toHaveLength(2);
  });

  test('the context of a record is its neighbours in its source, among thousands, over a restart', async () => {
    const { client, run } = await startServer();
    const stateDirectory = await temporaryDirectory();
    const logs = Array.from({ length: 2000 }, (_, index) => new LineLog(`file${index}`));
    for (const _ of ['first run', 'second run']) {
      const delivery = await run(stateDirectory);
      for (const log of logs) log.write(2).addTo(delivery, 'logs').linesPerTurn = 1;
      await expect.poll(() => delivery.status().lanes.find(({ topic }) => topic === 'logs')?.storedRecords).toBe(4000);
      await delivery.close();
    }
    let seq = 0;
    const batches = new Set<number>();
    for await (const record of client.read('logs')) {
      if (record.text === 'file1234 1') seq = record.seq;
      batches.add(record.lsn);
    }
    const neighbours: string[] = [];
    for await (const { hits } of client.search.context({ topic: 'logs', shard: 0, seqs: [seq] }))
      neighbours.push(...hits.map(({ text }) => text));
    expect(neighbours).toEqual(logs[1234]?.lines);
    expect(batches.size).toBeLessThan(1000);
  });
});
