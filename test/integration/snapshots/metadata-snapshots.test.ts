/** The metadata is a partition that holds no streams: what is wrong with it alone must be seen all the same. */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { runHere } from '../../cli/command-runner.js';
import type { CommandResult } from '../../cli/command-runner.js';
import { eventually } from '../../support/patience.js';
import { ClusterHosts } from '../support/cluster-hosts.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { settingsWith } from '../support/written-cluster.js';

test('snapshots of the metadata alone that fail are named wherever somebody looks', async () => {
  const repository = temporaryDirectory();
  const cluster = await ClusterHosts.make(settingsWith(repository));
  await cluster.start();
  const run = (...args: string[]): Promise<CommandResult> =>
    runHere(args, { env: { LOGBOOM_ADDRESS: cluster.hosts.map(({ address }) => address).join() } });
  const { clusterId } = await cluster.client().cluster.describe();
  const place = path.join(repository, clusterId, '0');
  rmSync(place, { recursive: true, force: true });
  mkdirSync(path.dirname(place), { recursive: true });
  writeFileSync(place, 'no directory');

  // Only the leader that failed knows of it: after an election, which a busy machine causes, the next one must fail too.
  await eventually(async () => {
    const created = await run('snapshot', 'create', '--all');
    expect(created.code).toBe(1);
    expect(created.text).toMatch(/^partition 1: ok.*\npartition 2: ok.*\n$/);
    expect(created.errors).toMatch(/^partition 0: .*\nerror: no snapshot of 1 partition: 0/);

    const explained = await run('trim', 'explain', '0');
    expect(explained.text).toMatch(/^partition 0: held; .*\n {2}held: the last snapshot failed: .*\n {4}Fix the cause/);
    const finding = /^degraded: partition 0 \(metadata\): the last snapshot failed: .*\n {2}Fix the cause\./m;
    for (const command of [['partition', 'list'], ['status'], ['cluster', 'status']]) {
      expect((await run(...command)).text, command.join(' ')).toMatch(finding);
    }
  });
});
