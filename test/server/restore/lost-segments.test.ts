/** A restore from a repository with damaged segments, and what every kind of reader gets afterwards. */
import { readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { runHere, type CommandResult } from '../../cli/command-runner.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { startTestNode, type TestNode } from '../../support/test-node.js';

const patience = { interval: 50 };
const lines = Array.from({ length: 45 }, (_, at) => `line ${at}`);
const command = ({ node }: TestNode, ...args: string[]): Promise<CommandResult> =>
  runHere(args, { env: { LOGBOOM_ADDRESS: node.addresses.grpc } });
const jsonLines = ({ text }: CommandResult) =>
  text
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as Record<string, unknown>);

test('--allow-missing declares the records of a damaged and of a missing segment lost, and no others', async () => {
  const directory = await temporaryDirectory();
  const [repository, data] = [`${directory}/repository`, `${directory}/data`];
  const flags = [
    '--partitions=1',
    `--snapshots-repository=${repository}`,
    '--sealing-segment-batches=10',
    '--sealing-interval-ms=20',
  ];
  const startedMs = Date.now();
  const original = await startTestNode({ flags, directory: `${directory}/old` });
  await original.call('createStream', { name: 's' });
  for (const line of lines) await original.append('s', [line]);
  const verified = async (node: TestNode) => jsonLines(await command(node, 'partition', 'verify', '1', '-o', 'json'));
  await expect.poll(() => verified(original), patience).toMatchObject([{ segments: 4 }]);
  expect(await command(original, 'snapshot', 'create', '--all')).toMatchObject({ code: 0 });
  await original.stop();
  const [cluster] = (await readdir(repository)).filter((name) => /^[0-9a-f]+$/.test(name));
  const folder = `${repository}/${cluster}/1/segments`;
  const objects = (await readdir(folder)).sort((one, other) => parseInt(one) - parseInt(other));
  await writeFile(`${folder}/${objects[1]}`, (await readFile(`${folder}/${objects[1]}`)).reverse());

  const restore = (...args: string[]): Promise<CommandResult> =>
    runHere(['snapshot', 'restore', ...flags, `--data-dir=${data}`, ...args]);
  const refused = await restore();
  expect(refused.code).toBe(1);
  expect(refused.errors).toMatch(/seqs 10 to 19 of topic s, shard 0, appended from 2.*--allow-missing/s);
  await rm(`${folder}/${objects[3]}`);
  expect((await restore('--dry-run', '--allow-missing')).text).toContain('seqs 30 to 39 of topic s');
  await rm(`${data}/partitions/1.segments/${objects[3]!.slice(0, objects[3]!.indexOf('-') + 17)}.seg`);

  // The refused restore is resumed.
  const resumed = await restore('--allow-missing', '-o', 'json');
  expect(resumed.code, resumed.errors).toBe(0);
  const lost = jsonLines(resumed)[1]!['lost'] as { first_append_unix_ms: number; last_append_unix_ms: number }[];
  expect(lost).toMatchObject([
    { topic: 's', shard: 0, from_seq: 10, to_seq: 20, is_given_up: true },
    { topic: 's', shard: 0, from_seq: 30, to_seq: 40, is_given_up: true },
  ]);
  const times = [
    startedMs,
    ...lost.flatMap((each) => [each.first_append_unix_ms, each.last_append_unix_ms]),
    Date.now(),
  ];
  expect(times).toEqual(times.toSorted((one, other) => one - other));

  const node = await startTestNode({ flags, directory: data });
  const kept = lines.filter((_, seq) => ![1, 3].includes(Math.floor(seq / 10)));
  const read = await command(node, 'read', 's', '-o', 'raw');
  expect([read.code, read.text]).toEqual([1, `${kept.join('\n')}\n`]);
  expect(read.errors).toMatch(
    /seqs 10 to 19 are lost.*seqs 30 to 39 are lost.*20 lost records \(RECORDS_LOST\).*--partial/s,
  );
  const accepted = await command(node, 'read', 's', '-o', 'raw', '--partial');
  expect([accepted.code, accepted.text, accepted.errors.match(/are lost/g)?.length]).toEqual([0, read.text, 2]);
  for (const [toSeq, code] of [
    [9, 0],
    [10, 1],
  ])
    expect((await command(node, 'read', 's', `--to=${toSeq}`)).code).toBe(code);
  expect(jsonLines(await command(node, 'read', 's', '-o', 'json')).at(-1)).toMatchObject({ end: 'stream' });
  const backward = jsonLines(await command(node, 'read', 's', '--reverse', '-o', 'json'));
  expect(backward.flatMap(({ value }) => value ?? [])).toEqual(kept.toReversed());
  expect(backward.flatMap(({ gap }) => gap ?? [])).toMatchObject([{ from_seq: 30 }, { from_seq: 10, to_seq: 20 }]);

  expect((await command(node, 'search', 's', 'line')).errors).toContain('RECORDS_LOST');
  const found = await command(node, 'search', 's', 'line', '--partial');
  expect(found.text.trim().split('\n').sort()).toEqual(kept.toSorted());
  expect(found.errors.match(/RECORDS_LOST/g)).toHaveLength(2);
  const later = await command(node, 'search', 's', 'line', `--since=${new Date(times[4]! + 1).toISOString()}`);
  expect([later.code, later.errors]).toEqual([0, expect.not.stringContaining('RECORDS_LOST')]);
  const count = ['sql', 'SELECT count(*) AS n FROM s', '-o', 'json'];
  expect((await command(node, ...count)).errors).toContain('RECORDS_LOST');
  expect(jsonLines(await command(node, ...count, '--partial'))).toEqual([{ n: kept.length }]);

  expect(await command(node, 'snapshot', 'create', '--all')).toMatchObject({ code: 0 });
  expect(await verified(node)).toMatchObject([{ segments: 2, damaged: [] }]);
  expect(await command(node, 'status')).toMatchObject({ code: 0 });
});
