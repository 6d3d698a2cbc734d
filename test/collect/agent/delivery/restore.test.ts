import { readFile, writeFile } from 'node:fs/promises';
import { expect, onTestFinished, test } from 'vitest';
import { LogboomClient } from '../../../../src/client/index.js';
import { AgentDelivery } from '../../../../src/collect/agent/delivery/delivery.js';
import { serverOf } from '../../../../src/collect/agent/delivery/server.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { runHere } from '../../../cli/command-runner.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { startTestNode } from '../../../support/test-node.js';
import { LineLog } from '../support/line-source.js';

test('a topic that is newer than the snapshot gets its lines again, and one that is then deleted does not', async () => {
  const root = await temporaryDirectory();
  const stateDirectory = await temporaryDirectory();
  const flags = ['--partitions=1', '--wal-segment-bytes=32MiB', `--snapshots-repository=${root}/snapshots`];
  const log = new LineLog('app');
  const start = async (name: string): Promise<{ client: LogboomClient; stop: () => Promise<void> }> => {
    const { node, stop } = await startTestNode({ directory: `${root}/${name}`, flags });
    const client = new LogboomClient({ address: node.addresses.grpc });
    onTestFinished(() => client.close());
    return { client, stop };
  };
  /** Answers all that the topic has then. */
  const deliver = async (client: LogboomClient, count: number): Promise<string[]> => {
    const agent = { identity: 'web-1', labels: {}, logger: noLogger, onFatal: () => {} };
    const delivery = await AgentDelivery.open({ server: serverOf(client), stateDirectory, ...agent });
    log.write(count).addTo(delivery, 'logs');
    await delivery.close(60_000);
    const texts: string[] = [];
    for await (const { text } of client.readTopic('logs')) texts.push(text);
    return texts;
  };

  const lost = await start('lost');
  await lost.client.topics.create('older');
  await lost.client.cluster.createSnapshot(1);
  expect(await deliver(lost.client, 5)).toEqual(log.lines);
  await lost.stop();

  expect(await runHere(['snapshot', 'restore', ...flags, `--data-dir=${root}/restored`])).toMatchObject({ code: 0 });
  const { client } = await start('restored');
  expect(await deliver(client, 2)).toEqual(log.lines);
  await client.topics.delete('logs');
  expect(await deliver(client, 1)).toEqual(log.lines.slice(-1));

  // Release 0.2.0 stored no id, and that is no sign of another cluster.
  const file = `${stateDirectory}/checkpoints.json`;
  const state = await readFile(file, 'utf8');
  expect(state).toContain('"clusterId"');
  const released = JSON.stringify(JSON.parse(state), (key, value: unknown) =>
    key === 'clusterId' ? undefined : value,
  );
  await writeFile(file, released);
  await client.topics.delete('logs');
  expect(await deliver(client, 1)).toEqual(log.lines.slice(-1));
});
