/** Segment files of a single node that are deleted before a snapshot has them. */
import { readdir, rename, rm } from 'node:fs/promises';
import { expect, onTestFinished, test } from 'vitest';
import { LogboomClient } from '../../src/client/index.js';
import { noLogger } from '../../src/lib/base/ports/logger.js';
import { runHere, type CommandResult } from '../cli/command-runner.js';
import { definitionIn, linesIn } from '../services/export/support.js';
import { callsOf } from '../services/groups/support.js';
import { startKafkaNode } from '../services/protocols/kafka/support/kafka-node.js';
import { fetchOne } from '../services/protocols/kafka/support/record-calls.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { startTestNode, type TestNode } from '../support/test-node.js';

const patience = { interval: 50 };
const lines = Array.from({ length: 30 }, (_, at) => `line ${at}`);
const flags = [
  '--partitions=1',
  '--sealing-segment-batches=10',
  '--sealing-interval-ms=20',
  '--state-store-flush-age-ms=100',
  '--snapshots-automatic=false',
  '--trim-delay-ms=0',
];
const command = ({ node }: TestNode, ...args: string[]): Promise<CommandResult> =>
  runHere(args, { env: { LOGBOOM_ADDRESS: node.addresses.grpc } });
const linesOf = async (node: TestNode): Promise<string[]> =>
  (await command(node, 'read', 's', '-o', 'raw')).text.match(/line \d+/g) ?? [];

function clientOf({ node }: TestNode): LogboomClient {
  const client = new LogboomClient({ address: node.addresses.grpc });
  onTestFinished(() => client.close());
  return client;
}

async function sealedFiles(node: TestNode): Promise<string[]> {
  const client = clientOf(node);
  await expect.poll(async () => (await client.streams.get('s')).sealedRecords, patience).toBe(lines.length);
  const folder = `${node.directory}/partitions/1.segments`;
  const names = (await readdir(folder)).sort((one, other) => parseInt(one) - parseInt(other));
  return names.map((name) => `${folder}/${name}`);
}

test('a deleted file is rebuilt from the last snapshot and the log, without the appends that stored nothing', async () => {
  const repository = await temporaryDirectory();
  const warnings: string[] = [];
  const logger = { ...noLogger, warn: (message: string) => void warnings.push(message), child: () => logger };
  const node = await startTestNode({ flags: [...flags, `--snapshots-repository=${repository}`], start: { logger } });
  const client = clientOf(node);
  for (const name of ['s', 'other']) await client.streams.create(name);
  for (const [firstRecordNumber, line] of lines.entries()) {
    const producer = { id: 'p', firstRecordNumber };
    await client.append('s', [line], { producer });
    await client.append('s', [line], { producer });
    await expect(client.append('s', ['refused'], { expectedNextSeq: 0 })).rejects.toMatchObject({
      reason: 'SEQ_MISMATCH',
    });
    if (firstRecordNumber % 5 === 0) await client.append('other', [line]);
    // The second segment begins in the snapshot, and ends in the log.
    if (firstRecordNumber !== 14) continue;
    const { archivedLsn } = await client.cluster.createSnapshot(1);
    await expect.poll(async () => (await client.cluster.trim(1)).trimPoint, patience).toBe(archivedLsn);
  }
  const files = await sealedFiles(node);
  // Files are rebuilt from the state store until that has deleted their batches, oldest first.
  await expect
    .poll(() => rm(files[2]!, { force: true }).then(() => warnings), { interval: 300 })
    .toContain('a sealed segment was rebuilt from the log');
  for (const file of files) await rm(file, { force: true });

  await expect.poll(() => command(node, 'snapshot', 'create', '1'), patience).toMatchObject({ code: 0 });
  expect(await linesOf(node)).toEqual(lines);
  expect(await command(node, 'snapshot', 'verify', '1', '--repository', repository)).toMatchObject({ code: 0 });
});

test('a file that the log no longer has is declared lost, and snapshots, trimming and erasure go on', async () => {
  const [repository, directory] = [await temporaryDirectory(), await temporaryDirectory()];
  const before = await startTestNode({ flags, directory });
  await before.call('createStream', { name: 's' });
  for (const line of lines) await before.append('s', [line]);
  const files = await sealedFiles(before);
  expect(await command(before, 'trim', '1')).toMatchObject({ code: 0 });
  // The trim point takes effect with the next write.
  await before.call('createStream', { name: 'other' });
  await before.stop();

  const node = await startTestNode({ flags: [...flags, `--snapshots-repository=${repository}`], directory });
  const client = clientOf(node);
  const missing = { code: 1, text: expect.stringContaining('logboom partition give-up 1') as string };
  const statusWithoutFile = (): Promise<CommandResult> =>
    rm(files[1]!, { force: true }).then(() => command(node, 'status'));
  await expect.poll(statusWithoutFile, patience).toMatchObject(missing);
  expect(await command(node, 'snapshot', 'create', '1')).toMatchObject({ code: 1 });
  const sound = parseInt(files[0]!.split('/').at(-1)!);
  expect(await client.cluster.giveUpSegments(1, { segments: [sound], force: true })).toMatchObject({
    givenUp: [],
    recovered: [{ id: sound }],
  });
  await expect(client.cluster.giveUpSegments(1, { segments: [1] })).rejects.toThrow('has no segment 1');
  expect((await command(node, 'partition', 'give-up', '1')).text).toMatch(
    /^no copy: segment \d+, seqs 10 to 19 of s, appended/,
  );
  expect(await command(node, 'status')).toMatchObject(missing);
  await rename(repository, `${directory}/unmounted`);
  const unsure = await command(node, 'partition', 'give-up', '1', '--yes');
  expect([unsure.code, unsure.text]).toEqual([1, expect.stringMatching(/^in doubt: /)]);
  await rm(repository, { recursive: true, force: true });
  await rename(`${directory}/unmounted`, repository);
  await expect.poll(() => command(node, 'partition', 'give-up', '1'), patience).toMatchObject({ code: 0 });

  expect((await command(node, 'partition', 'give-up', '1', '--yes')).text).toMatch(
    /^declared lost: .*seqs 10 to 19 of s/,
  );
  expect(await linesOf(node)).toEqual([...lines.slice(0, 10), ...lines.slice(20)]);
  const { archivedLsn } = await client.cluster.createSnapshot(1);
  await expect.poll(async () => (await client.cluster.trim(1)).trimPoint, patience).toBeGreaterThanOrEqual(archivedLsn);
  const noted = {
    code: 0,
    text: expect.stringMatching(/seqs 10 to 19 of topic s, appended from .* were declared lost/) as string,
  };
  await expect.poll(() => command(node, 'status'), patience).toMatchObject(noted);
  const erased = await command(node, 'erase', '{topic="s"} |= "line 25"', '--yes', '--wait');
  expect(erased.code, erased.errors).toBe(0);
  expect(await linesOf(node)).toEqual(lines.filter((_, seq) => seq !== 25 && (seq < 10 || seq >= 20)));
});

test('all segments that were declared lost can be listed later, also those that the status only counts', async () => {
  const options = {
    flags: flags.map((flag) => flag.replace('batches=10', 'batches=2')),
    directory: await temporaryDirectory(),
  };
  const before = await startTestNode(options);
  await before.call('createStream', { name: 's' });
  for (const line of lines) await before.append('s', [line]);
  const files = await sealedFiles(before);
  expect(await command(before, 'trim', '1')).toMatchObject({ code: 0 });
  await before.call('createStream', { name: 'other' });
  await before.stop();
  const node = await startTestNode(options);
  const loseAll = async () => {
    await Promise.all(files.map((file) => rm(file, { force: true })));
    await command(node, 'partition', 'give-up', '1', '--yes');
    return (await command(node, 'status')).text;
  };
  await expect
    .poll(loseAll, patience)
    .toMatch(/like 5 further segments[^]*`logboom partition give-up 1` lists them all/);

  const { code, text } = await command(node, 'partition', 'give-up', '1');
  const listed = [...text.matchAll(/^declared lost before: segment \d+, seqs (\d+) to (\d+) of s,/gm)];
  expect([code, listed.flatMap((match) => match.slice(1).map(Number))]).toEqual([0, [...lines.keys()]]);
});

test('HTTP, Kafka and a group get lost records marked, and an export reports them as a gap', async () => {
  const [root, directory] = [await temporaryDirectory(), await temporaryDirectory()];
  const before = await startTestNode({ flags, directory });
  await clientOf(before).topics.create('s');
  for (const line of lines) await before.append('s', [line]);
  const files = await sealedFiles(before);
  expect(await command(before, 'trim', '1')).toMatchObject({ code: 0 });
  await before.call('createStream', { name: 'other' });
  await before.stop();
  const node = await startKafkaNode([...flags, '--api-enabled', `--export-allowed-locations=${root}`], directory);
  const client = clientOf(node);
  const declareLost = (): Promise<unknown> =>
    rm(files[1]!, { force: true }).then(() => client.cluster.giveUpSegments(1));
  await expect.poll(declareLost, patience).toMatchObject({ givenUp: [{ fromSeq: 10, toSeq: 20 }] });
  const expected = lines.map((line, seq) => (seq >= 10 && seq < 20 ? 'lost' : line));

  const page = await fetch(`${node.node.addresses.api}/v1/topics/s/records`);
  const { records } = (await page.json()) as { records: { value: string; lost?: boolean }[] };
  expect(records.map(({ lost, value }) => (lost ? `lost${value}` : value))).toEqual(expected);

  const kafka = await node.connect();
  const fetched: string[] = [];
  while (fetched.length < lines.length) {
    const { read } = await fetchOne(kafka, 's', fetched.length);
    expect(read[0]).toMatchObject({ offset: fetched.length });
    for (const { value, headers } of read)
      fetched.push(`${headers?.some(([key]) => key === 'logboom.erased') ? 'lost' : ''}${String(value)}`);
  }
  expect(fetched).toEqual(expected);

  const consumed: string[] = [];
  for await (const record of client.consume('s', { group: 'g', untilEnd: true }))
    consumed.push(record.lost ? `lost${record.text}` : record.text);
  expect(consumed).toEqual(expected);

  const call = callsOf(() => node.node.api);
  await call('CreateExport', { definition: definitionIn(root, { topic: 's' }) });
  expect((await call('FlushExport', { name: 'e' })).export).toMatchObject({ lagRecords: 0, lostRecords: 10 });
  expect(linesIn(`${root}/e`)).toEqual(expected.filter((line) => line !== 'lost').sort());
  expect((await call('DescribeExport', { name: 'e' })).shards[0]?.gaps).toMatchObject([{ firstSeq: 10, endSeq: 20 }]);
});
