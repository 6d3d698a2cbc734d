/** `snapshot verify` says beforehand what `snapshot restore` does with a repository. */
import { rm, writeFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { formatTime } from '../../../src/cli/common/format.js';
import { runHere, type CommandResult } from '../../cli/command-runner.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { startTestNode } from '../../support/test-node.js';

test('verify fails as long as restore does, and restore says what is lost', async () => {
  const directory = await temporaryDirectory();
  const repository = `${directory}/repository`;
  const node = await startTestNode({
    flags: ['--partitions=3', `--snapshots-repository=${repository}`, '--snapshots-automatic=false'],
  });
  const snapshot = (...args: string[]): Promise<CommandResult> =>
    runHere(['snapshot', ...args], { env: { LOGBOOM_ADDRESS: node.node.addresses.grpc } });
  const create = async (partition: string): Promise<void> =>
    expect(await snapshot('create', partition)).toMatchObject({ code: 0 });
  const verify = (...args: string[]): Promise<CommandResult> => snapshot('verify', '--repository', repository, ...args);
  const restore = (...args: string[]): Promise<CommandResult> =>
    snapshot('restore', '--repository', repository, `--data-dir=${directory}/data`, '--partitions=3', ...args);
  const expectMissing = async (partitions: string, verified: CommandResult): Promise<void> => {
    for (const { code, errors } of [verified, await restore('--dry-run')]) {
      expect(code).toBe(1);
      expect(errors).toContain(`of partition ${partitions}. `);
      expect(errors).toContain('(SNAPSHOT_NOT_FOUND)');
    }
  };

  for (const command of [['verify'], ['restore', '--dry-run', `--data-dir=${directory}/data`]]) {
    const { errors } = await snapshot(...command, '--repository', `${directory}/mistyped`);
    expect(errors).toMatch(/\(REPOSITORY_UNAVAILABLE\)\nCheck the path or URL/);
  }

  await create('1');
  // Nothing in the repository says yet how many partitions there are.
  const assumed = await verify();
  expect([assumed.code, assumed.errors]).toEqual([1, expect.stringContaining('if it is not 8, give --partitions')]);
  expect(assumed.errors).toContain('If the cluster did not have these, set partitions to 1.');
  await expectMissing('2, 3', await verify('--partitions', '3'));
  expect(await verify('1')).toMatchObject({ code: 0 });

  await create('0');
  await create('2');
  await expectMissing('3', await verify());
  const partly = await restore('--dry-run', '--allow-missing');
  expect(partly.text).toContain('All streams of partition 3 are lost');

  await create('3');
  expect(await verify()).toMatchObject({ code: 0, errors: '' });
  for (const command of [['verify'], ['restore', '--dry-run', `--data-dir=${directory}/data`, '--partitions=3']])
    expect(await snapshot(...command, `--snapshots-repository=${repository}`)).toMatchObject({ code: 0 });
  const [plan, ...partitions] = (await restore('--dry-run', '--output', 'json')).text
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as { source_cluster_id: string; snapshot: { created_unix_ms: number } });
  expect(plan).toMatchObject({ cluster_id: '', dry_run: true, data_directory: `${directory}/data` });
  const tried = await restore('--dry-run');
  expect(tried.text).toMatch(/^a new cluster \(a single node\), from snapshots/);
  const restored = await restore();
  expect(restored.text).toMatch(/^cluster [0-9a-f]{14} /);
  expect(restored.errors).toContain(`restored in ${directory}/data.`);
  for (const { text } of [tried, restored]) {
    expect(text.split('\n')[0]).toContain(`into the data directory ${directory}/data`);
    const loss = text.split('\n')[1];
    expect(loss).toContain('Everything written after these snapshots is lost');
    for (const at of [0, 2]) expect(loss).toContain(formatTime(partitions[at]!.snapshot.created_unix_ms));
  }

  // The restored cluster has left its plan and no snapshot: that is no fault.
  expect(await verify()).toMatchObject({ code: 0, errors: '' });
  await rm(`${repository}/${plan!.source_cluster_id}/2`, { recursive: true });
  await expectMissing('2', await verify());
});

test('restore says how to choose among clusters, and what to do with a directory in use', async () => {
  const directory = await temporaryDirectory();
  const flags = ['--partitions=1', `--snapshots-repository=${directory}/repository`];
  const snapshotNewCluster = async (): Promise<void> => {
    const { node } = await startTestNode({ flags });
    expect(await runHere(['snapshot', 'create', '--all', '--address', node.addresses.grpc])).toMatchObject({ code: 0 });
  };
  const restore = (...args: string[]): Promise<CommandResult> => runHere(['snapshot', 'restore', ...flags, ...args]);

  await snapshotNewCluster();
  expect((await restore('--dry-run', '--data-dir=relative')).text).toContain(`${process.cwd()}/relative\n`);
  await writeFile(`${directory}/node.json`, '{}');
  expect((await restore(`--data-dir=${directory}`)).errors).toMatch(
    /\(DATA_DIRECTORY_MISMATCH\)\n.*move its directory/,
  );
  await snapshotNewCluster();
  expect((await restore('--dry-run')).errors).toMatch(/choose one with --cluster .*\n.*--cluster ID --dry-run/);
});
