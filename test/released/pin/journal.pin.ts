/** Lets a release write the fixture that stored-journal.test.ts opens. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { test } from 'vitest';
import type { TestJournal } from '../../collect/agent/journal/test-journal.js';
import { eventually } from '../../support/patience.js';
import { fixedDirectory } from '../support/fixed-directory.js';
import { collectJournal, useJournal } from '../support/journal.js';
import { inFixture, servicesNode } from '../support/services.js';
import { archive, release } from './release.js';

/** Copies the files without the ids of the machine and its boot, which are in the bytes 40 to 71 of their headers. */
function copyToFixture({ directory }: TestJournal): void {
  mkdirSync(inFixture('logs'), { recursive: true });
  for (const name of readdirSync(directory))
    writeFileSync(inFixture(`logs/${name}`), readFileSync(path.join(directory, name)).fill(1, 40, 72));
}

test('an agent that has read a part of a journal, with a central pipeline that drops and masks', async () => {
  const node = await servicesNode();
  node.program = release.server;
  await node.start();
  const client = await release.client({ address: node.address });
  const pipeline = { name: 'system', groups: ['web'], topic: 'system', journald: { directory: inFixture('logs') } };
  // This is refused until the new node has raised its feature level.
  await eventually(() => client.pipelines.apply([{ ...pipeline, drop: 'healthz', mask: 'password=(?<value>\\S+)' }]));
  for (const name of ['system', 'logboom.losses']) await client.topics.create(name, { retentionAgeMs: 0 });

  // Each of the two files has a sequence of its own, and so a position of its own.
  const journal = useJournal();
  journal.write(['system 1', 'system 2']);
  journal.write(['remote 1'], 'remote');
  copyToFixture(journal);
  await collectJournal(release, node, ['system 2', 'remote 1']);

  journal.write(['system 3 password=hunter2', 'system healthz']);
  journal.rotateAndWrite(['system 4']);
  journal.write(['remote 2'], 'remote');
  copyToFixture(journal);
  await node.process.kill();
  archive(fixedDirectory, 'journal');
});
