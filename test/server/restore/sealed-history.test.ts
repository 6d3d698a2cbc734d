/** Sealed history on its way through the repository, with real files and the commands that an operator uses. */
import { cp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { runHere, type CommandResult } from '../../cli/command-runner.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { startTestNode, type TestNode } from '../../support/test-node.js';

const patience = { interval: 50 };
const lines = Array.from({ length: 40 }, (_, at) => `line ${at}`);
const namesIn = (directory: string): Promise<string[]> =>
  readdir(directory).then(
    (names) => names.sort(),
    () => [],
  );
const clustersIn = async (repository: string): Promise<string[]> =>
  (await namesIn(repository)).filter((name) => /^[0-9a-f]+$/.test(name));
const command = ({ node }: TestNode, ...args: string[]): Promise<CommandResult> =>
  runHere(args, { env: { LOGBOOM_ADDRESS: node.addresses.grpc } });
const linesOf = async (node: TestNode): Promise<string[]> =>
  (await command(node, 'read', 's')).text.match(/line \d+/g) ?? [];

async function verified(node: TestNode): Promise<{ segments: number; damaged: unknown[] }> {
  return JSON.parse((await command(node, 'partition', 'verify', '1', '-o', 'json')).text) as never;
}

test('a restored node has the sealed records, archives them as its own, and repairs them from a moved repository', async () => {
  const directory = await temporaryDirectory();
  const [repository, moved, data] = [`${directory}/repository`, `${directory}/moved`, `${directory}/data`];
  const flagsFor = (location: string): string[] => [
    '--partitions=1',
    `--snapshots-repository=${location}`,
    '--sealing-segment-batches=10',
    '--sealing-interval-ms=20',
    '--sealing-scrub-interval-ms=200',
  ];
  const original = await startTestNode({ flags: flagsFor(repository), directory: `${directory}/old` });
  await original.call('createStream', { name: 's' });
  expect(await command(original, 'snapshot', 'create', '--all')).toMatchObject({ code: 0 });
  for (const line of lines) await original.append('s', [line]);
  await expect.poll(async () => (await verified(original)).segments, patience).toBe(4);
  expect(await command(original, 'snapshot', 'create', '--all')).toMatchObject({ code: 0 });
  await original.stop();
  const [source] = await clustersIn(repository);
  const objects = await namesIn(`${repository}/${source}/1/segments`);
  expect(objects).toHaveLength(4);
  expect((await runHere(['snapshot', 'verify', '--repository', repository])).text).toContain(', 4 segments, ');

  const restore = (): Promise<CommandResult> =>
    runHere(['snapshot', 'restore', ...flagsFor(repository), `--data-dir=${data}`]);
  const object = `${repository}/${source}/1/segments/${objects[2]}`;
  const sound = await readFile(object);
  await rm(object);
  const older = await restore();
  expect([older.code, older.errors]).toEqual([0, expect.stringContaining('skipped because a segment is missing')]);
  await rm(data, { recursive: true });
  const earlier = await clustersIn(repository);
  await writeFile(object, sound.reverse());
  const { code, errors } = await restore();
  expect([code, errors]).toEqual([1, expect.stringContaining(objects[2]!)]);
  await cp(`${directory}/old/partitions/${/1\.segments\/\S+\.seg/.exec(errors)?.[0]}`, object);
  expect(await restore()).toMatchObject({ code: 0 });
  const restored = await startTestNode({ flags: flagsFor(repository), directory: data });
  expect(await linesOf(restored)).toEqual(lines);
  expect(await command(restored, 'snapshot', 'create', '--all')).toMatchObject({ code: 0 });
  await restored.stop();
  const own = (await clustersIn(repository)).find((name) => !earlier.includes(name));
  expect(await namesIn(`${repository}/${own}/1/segments`)).toHaveLength(4);
  expect(await namesIn(`${repository}/${source}/1/segments`)).toEqual(objects);

  await cp(`${repository}/${own}`, `${moved}/${own}`, { recursive: true });
  await rm(repository, { recursive: true });
  const files = (await namesIn(`${data}/partitions/1.segments`)).map((name) => `${data}/partitions/1.segments/${name}`);
  await rm(files[0]!);
  await writeFile(files[1]!, (await readFile(files[1]!)).reverse());
  const repaired = await startTestNode({ flags: flagsFor(moved), directory: data });
  await expect.poll(() => verified(repaired), patience).toMatchObject({ segments: 4, damaged: [] });
  expect(await linesOf(repaired)).toEqual(lines);
});
