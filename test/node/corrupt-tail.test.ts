/** Corrupt batches that are not sealed yet, on a single node. */
import { expect, onTestFinished, test } from 'vitest';
import { LogboomClient } from '../../src/client/index.js';
import { runHere, type CommandResult } from '../cli/command-runner.js';
import { rot } from '../support/sealing/bit-rot.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { startTestNode } from '../support/test-node.js';

const words = Array.from({ length: 7 }, (_, seq) => `word${seq}`);
const valueOf = (word: string): string => `${word} `.repeat(6000);
const rotten = [1, 2, 5];

async function start(directory: string, more: readonly string[]) {
  const flags = ['--partitions=1', '--snapshots-automatic=false', '--trim-margin-entries=0', '--trim-delay-ms=0'];
  const { node, stop } = await startTestNode({ flags: [...flags, ...more], directory });
  const client = new LogboomClient({ address: node.addresses.grpc, codec: 'none' });
  onTestFinished(() => client.close());
  return {
    client,
    stop,
    run: (...args: string[]): Promise<CommandResult> =>
      runHere(args, { env: { LOGBOOM_ADDRESS: node.addresses.grpc } }),
    async read(): Promise<string[]> {
      const found: string[] = [];
      for await (const { lost, text } of client.read('s'))
        found.push(lost ? 'lost' : (words.find((word) => text === valueOf(word)) ?? text));
      return found;
    },
  };
}

/** A running node with a repository, which has met the corruption. */
async function damaged(copyIn: 'the log' | 'a snapshot' | 'nothing') {
  const directory = await temporaryDirectory();
  const repository = [`--snapshots-repository=${await temporaryDirectory()}`];
  const before = await start(directory, copyIn === 'nothing' ? [] : repository);
  await before.client.topics.create('s');
  let lsn = 0;
  for (const [firstRecordNumber, word] of words.entries())
    ({ lsn } = await before.client.append('s', [valueOf(word)], { producer: { id: 'p', firstRecordNumber } }));
  if (copyIn === 'a snapshot') await expect.poll(() => before.client.cluster.createSnapshot(1)).toBeDefined();
  if (copyIn !== 'the log')
    await expect.poll(async () => (await before.client.cluster.trim(1)).trimPoint).toBeGreaterThanOrEqual(lsn);
  // The trim point is stored with the next write.
  await before.client.streams.create('other');
  await before.stop();
  for (const seq of rotten) rot(directory, valueOf(words[seq]!));
  const node = await start(directory, repository);
  await expect(node.read()).rejects.toMatchObject({ reason: 'DATA_CORRUPT' });
  const advice = expect.stringContaining('logboom partition give-up 1') as string;
  expect(await node.run('status')).toMatchObject({ code: 1, text: advice });
  await expect.poll(() => node.client.cluster.listSnapshots(1)).toBeDefined();
  return { node, restart: () => node.stop().then(() => start(directory, repository)) };
}

async function expectAllGoesOn({ client, run }: Awaited<ReturnType<typeof start>>): Promise<void> {
  const { archivedLsn } = await client.cluster.createSnapshot(1);
  await expect.poll(async () => (await client.cluster.trim(1)).trimPoint).toBe(archivedLsn);
  expect((await client.cluster.verifyPartition(1)).damaged).toEqual([]);
  expect(await run('status')).toMatchObject({ code: 0 });
}

test.each(['the log', 'a snapshot'] as const)(
  'they are recovered from %s, and nothing is declared lost',
  async (copyIn) => {
    const { node } = await damaged(copyIn);
    expect(await node.client.cluster.giveUpSegments(1)).toMatchObject({
      recovered: [
        { fromSeq: 1, toSeq: 3 },
        { fromSeq: 5, toSeq: 6 },
      ],
      givenUp: [],
      inDoubt: [],
    });
    expect(await node.read()).toEqual(words);
    await expectAllGoesOn(node);
  },
);

test('without a copy they are declared lost on request, and cost no other record', async () => {
  const { node, restart } = await damaged('nothing');
  await expect(node.client.cluster.createSnapshot(1)).rejects.toMatchObject({ reason: 'DATA_CORRUPT' });
  const listed = await node.run('partition', 'give-up', '1');
  expect(listed.text).toMatch(/^no copy: unsealed batches, seqs 1 to 2 of s.*no copy: unsealed batches, seqs 5 to 5/s);
  await expect(node.read()).rejects.toMatchObject({ reason: 'DATA_CORRUPT' });

  const done = await node.run('partition', 'give-up', '1', '--yes');
  expect([done.code, done.text.match(/^declared lost/gm)?.length]).toEqual([0, 2]);
  const expected = words.map((word, seq) => (rotten.includes(seq) ? 'lost' : word));
  expect(await node.read()).toEqual(expected);
  await expectAllGoesOn(node);

  const again = await restart();
  await again.client.append('s', ['next'], { producer: { id: 'p', firstRecordNumber: words.length } });
  expect(await again.read()).toEqual([...expected, 'next']);
  expect((await again.run('search', 's', 'word')).errors).toContain('RECORDS_LOST');
  const found = await again.run('search', 's', 'word', '--partial', '-o', 'raw');
  expect(found.text.match(/^word\d/gm)?.sort()).toEqual(expected.filter((word) => word !== 'lost'));
});
