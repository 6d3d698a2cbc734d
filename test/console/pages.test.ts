/** Topics, Cluster and Agents in a browser, on one real node with tokens. The tests build on each other. */
import { appendFileSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { gzipSync } from 'node:zlib';
import type { BrowserContextOptions, Locator, Page } from 'playwright-core';
import { expect, onTestFinished, test } from 'vitest';
import { formatBytes } from '../../console/src/lib/format.js';
import { LogboomClient } from '../../src/client/index.js';
import { runHere } from '../cli/command-runner.js';
import { ClusterHosts } from '../integration/support/cluster-hosts.js';
import { freePorts } from '../integration/support/free-ports.js';
import { launcher, restlessSettings, ServerProcess } from '../integration/support/server-process.js';
import { temporaryDirectory } from '../integration/support/temporary-directory.js';
import { isSoak } from '../support/rounds.js';
import { tokensFileOf } from '../support/secured-node.js';
import { phone, screenshot } from './browser.js';
import { expectTotal, linesOf, searchFor } from './explore-page.js';
import { ConsoleNode, useBrowser, useNode } from './support.js';

const node = useNode((directory) => {
  const tokensFile = path.join(directory, 'tokens.json');
  const tokens = tokensFileOf({
    owner: {
      token: 'owner',
      grants: [{ streams: '*', rights: ['append', 'read', 'admin'] }],
      cluster: ['admin', 'pipelines'],
      agentGroups: ['*'],
    },
    reader: { token: 'reader', grants: [{ streams: 'web', rights: ['read'] }] },
    watcher: { token: 'watcher', cluster: ['read'] },
  });
  writeFileSync(tokensFile, tokens);
  return { security: { tokensFile }, export: { allowedLocations: directory }, trim: { mode: 'none' } };
});
const open = useBrowser();

const markup = '<img src=x onerror=alert(1)>';

async function signedIn(view: string, token = 'owner', options?: BrowserContextOptions): Promise<Page> {
  const page = await open(`${node.url}/#/${view}`, options);
  await page.getByLabel('Token').fill(token);
  await page.keyboard.press('Enter');
  return page;
}

function clientOfOwner(): LogboomClient {
  const client = new LogboomClient({ address: `127.0.0.1:${node.port}`, token: 'owner' });
  onTestFinished(() => client.close());
  return client;
}

const rowsOf = (page: Page, table: string): Locator =>
  page.getByRole('table', { name: table, exact: true }).locator('tbody tr');

/** The text of each element, on one line. */
const textsOf = (elements: Locator) =>
  expect.poll(async () => (await elements.allInnerTexts()).map((text) => text.replaceAll(/\s+/g, ' ').trim()));

const like = (pattern: RegExp): string => expect.stringMatching(pattern) as string;

test('an empty node shows how to send a line, and takes a dropped or chosen file', async () => {
  const page = await signedIn('topics');
  await page.getByText(`${node.url}/v1/topics/hello/records`).waitFor();
  const dataTransfer = await page.evaluateHandle(() => {
    const transfer = new DataTransfer();
    transfer.items.add(new File(['\uFEFFone\r\ntwo\r\n'], 'My App.log.1'));
    return transfer;
  });
  await page.getByText('Drop a log file here').dispatchEvent('drop', { dataTransfer });
  const topic = page.getByRole('dialog').getByLabel('Topic');
  expect(await topic.inputValue()).toBe('My-App');
  await topic.fill('no name');
  await topic.press('Enter');
  await page.getByRole('alert').getByText('STREAM_NAME_INVALID').waitFor();
  await topic.fill('web');
  await topic.press('Enter');
  await page.getByText('Stored 2 lines.').waitFor();
  await page.keyboard.press('Escape');

  await page.getByRole('button', { name: 'Send logs' }).click();
  await page.locator('[type=file]').setInputFiles({ name: 'web.gz', mimeType: 'text/x', buffer: gzipSync('three\n') });
  await page.getByRole('button', { name: 'Append' }).click();
  await page.getByText('Stored 1 line.').waitFor();
  expect(await node.call('/v1/topics/web/records', undefined, 'owner')).toMatchObject({
    records: [{ value: 'one', labels: { file: 'My App.log.1' } }, { value: 'two' }, { value: 'three' }],
  });
  await page.getByRole('link', { name: 'Explore them' }).click();
  expect(page.url()).toContain('#/explore?topic=web');
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  await page.getByRole('textbox', { name: 'Search' }).dispatchEvent('drop', { dataTransfer });
  expect(await topic.inputValue()).toBe('My-App');
});

test('Topics shows sizes, rates, retention, shards, groups with their lag, and exports', async () => {
  const client = clientOfOwner();
  await client.topics.create('pay/roll', { shards: 2, retentionAgeMs: 7 * 86_400_000 });
  await client.groups.reset('billing', { topic: 'web', to: { seq: 1 } });
  await client.groups.reset('salaries', { topic: 'pay/roll', to: 'newest' });
  await node.call('/v1/exports', { name: 'lake', topic: 'pay/roll', location: `${node.directory}/lake` }, 'owner');
  const page = await signedIn('topics');
  await textsOf(rowsOf(page, 'Topics')).toEqual([
    like(/^pay\/roll \S+ 0 0 B 2 7 d/),
    like(/^web \S+ 3 \d+ B 1 Forever/),
  ]);
  await textsOf(rowsOf(page, 'Consumer groups')).toEqual([like(/^billing web none 2 records/), like(/caught up$/)]);
  await textsOf(rowsOf(page, 'Exports')).toEqual([like(/^lake parquet .* pay\/roll running/)]);

  await page.getByRole('link', { name: 'billing' }).click();
  await textsOf(rowsOf(page, 'Shards of the group')).toEqual([like(/^web #0 – 1 3 2 records/)]);
  await page.keyboard.press('Escape');
  await page.getByRole('link', { name: 'pay/roll' }).click();
  await textsOf(rowsOf(page, 'Consumer groups')).toEqual([like(/^salaries /)]);
  await rowsOf(page, 'Shards').first().waitFor();
  await client.append('pay/roll#1', Array<string>(500).fill('paid'));
  await textsOf(rowsOf(page, 'Shards')).toEqual([like(/^0 \d 0\/s 0 /), like(/^1 \d [1-9][\d.]*\/s 500 /)]);
});

async function screenshotThemes(page: Page, name: string): Promise<void> {
  for (const colorScheme of ['dark', 'light'] as const) {
    await page.emulateMedia({ colorScheme });
    await screenshot(page, `${name}-${colorScheme}`);
  }
}

async function preview(page: Page, field: string, text: string): Promise<Locator> {
  const dialog = page.getByRole('dialog', { name: 'Change retention' });
  await dialog.getByLabel(field).fill(text);
  await dialog.getByRole('button', { name: 'Preview' }).click();
  return dialog;
}

const costOf = (page: Page): Locator => page.getByRole('group', { name: 'Cost' }).locator('.stat');

test('an administrator sees what a retention would delete, and a reader cannot change it', async () => {
  const client = clientOfOwner();
  const retentionAgeMs = 7 * 86_400_000 + 1;
  await client.topics.create('short', { shards: 2, retentionAgeMs, protected: true });
  onTestFinished(() => client.topics.delete('short'));
  await client.append('short', ['a', 'b', 'c']);
  await client.append('short#1', ['d']);
  const page = await signedIn('topics/short');
  await page.getByRole('button', { name: 'Change retention' }).click();
  const dialog = await preview(page, 'Age', '30');
  await dialog.getByText('has no unit').waitFor();
  await preview(page, 'Age', '1ms');
  await dialog.getByText('protected against a shorter retention').waitFor();
  await client.topics.update('short', { protected: false });
  await preview(page, 'Age', '1ms');
  await dialog.getByText('This deletes 4 of 4 records now.').waitFor();
  await dialog.getByText('There is no snapshot repository').waitFor();
  await screenshotThemes(page, 'retention-warning');
  await dialog.getByLabel('Age').fill('7 d');
  await preview(page, 'Size of each shard', '1GiB');
  await dialog.getByText('This deletes none of 4 records now.').waitFor();
  expect(await client.topics.get('short')).toMatchObject({ retentionAgeMs, retentionBytes: 0 });
  await dialog.getByRole('button', { name: 'Apply anyway' }).click();
  await dialog.getByText('The retention is now: 7 d, 1 GiB a shard.').waitFor();
  expect(await client.topics.get('short')).toMatchObject({ retentionAgeMs, retentionBytes: 2 ** 30 });
  await textsOf(costOf(page).last()).toEqual(['At full retention, all copies 2 GiB 1 replica of 2 GiB']);

  const reader = await open(`${node.url}/#/topics/web`);
  await reader.getByLabel('Token').fill('reader');
  const known = reader.waitForResponse((response) => response.url().endsWith('/v1/whoami') && response.ok());
  await reader.keyboard.press('Enter');
  await (await known).finished();
  await textsOf(costOf(reader)).toEqual([
    'Per day Not known Needs 10 min of records',
    like(/^Now, one copy \d+ B/),
    'At full retention No limit',
  ]);
  expect(await reader.getByRole('button', { name: 'Change retention' }).count()).toBe(0);
});

test('a topic shows its cost, and a shorter retention can be undone', async () => {
  const backed = new ConsoleNode();
  onTestFinished(async () => {
    await backed.kill();
    rmSync(backed.directory, { recursive: true, force: true });
  });
  const snapshots = { repository: temporaryDirectory() };
  await backed.start({ partitions: 1, snapshots, retention: { checkIntervalMs: 100 } });
  const address = `127.0.0.1:${backed.port}`;
  const client = new LogboomClient({ address });
  onTestFinished(() => client.close());
  await client.topics.create('web', { retentionAgeMs: 30 * 86_400_000 });
  const { appendTimeMs } = await client.append('web', Array<string>(100).fill('a request was served'));
  const { storedBytes } = await client.streams.get('web');
  const page = await open(`${backed.url}/#/topics`);
  await page.clock.setFixedTime(appendTimeMs + 12 * 3_600_000);
  await page.getByRole('link', { name: 'web' }).click();
  const times = (factor: number): string => formatBytes(factor * storedBytes);
  await textsOf(costOf(page)).toEqual([
    `Per day ${times(2)} One copy, over 12 h`,
    `Now, all copies ${times(2)} 1 replica of ${times(1)}, and ${times(1)} in the repository`,
    `At full retention, all copies ${times(120)} 1 replica of ${times(60)}, and ${times(60)} in the repository`,
  ]);
  await screenshotThemes(page, 'topic-cost');

  await page.getByRole('button', { name: 'Change retention' }).click();
  const dialog = await preview(page, 'Size of each shard', String(storedBytes - 1));
  await dialog.getByText('This deletes about 100 of 100 records now.').waitFor();
  await dialog.getByText('A snapshot is taken first').waitFor();
  await page.route('**/v1/snapshots?*', (route) => route.fulfill({ status: 503 }), { times: 1 });
  await dialog.getByRole('button', { name: 'Apply' }).click();
  await dialog.getByText('No snapshot can be taken').waitFor();
  expect(await client.topics.get('web')).toMatchObject({ retentionBytes: 0 });

  await preview(page, 'Size of each shard', '1');
  await dialog.getByRole('button', { name: 'Apply', exact: true }).click();
  const command = await dialog.locator('pre').innerText();
  await screenshotThemes(page, 'retention-changed');
  await expect.poll(async () => (await client.streams.get('web')).firstSeq).toBe(100);
  const recovered = await runHere([...command.split(' ').slice(1), '--into=back', `--address=${address}`]);
  expect(recovered.code, recovered.errors).toBe(0);
  expect(await client.streams.get('back')).toMatchObject({ nextSeq: 100 });
});

test('a topic with local limits shows what is on the disk, and what only the repository has', async () => {
  const directory = temporaryDirectory();
  const tiered = new ConsoleNode();
  onTestFinished(async () => {
    await tiered.kill();
    rmSync(tiered.directory, { recursive: true, force: true });
  });
  const sealing = { merge: false, segmentBatches: 1, intervalMs: 20 };
  await tiered.start({ ...restlessSettings, partitions: 1, sealing, snapshots: { repository: directory } });
  const client = new LogboomClient({ address: `127.0.0.1:${tiered.port}` });
  onTestFinished(() => client.close());
  await client.topics.create('web', { shards: 2, localAgeMs: 2 * 86_400_000, localBytes: 1 });
  await client.append('web', Array<string>(100).fill('a request was served'));
  await expect.poll(async () => (await client.streams.get('web')).sealedRecords).toBe(100);
  expect(await runHere(['snapshot', 'create', '--all', `--address=127.0.0.1:${tiered.port}`])).toMatchObject({
    code: 0,
  });
  const page = await open(`${tiered.url}/#/topics/web`);
  await textsOf(page.locator('.stats').last()).toEqual([
    like(/^On disk 0 B Repository only [\d.]+ KiB Kept on disk 2 d, 1 B a shard$/),
  ]);
  await textsOf(rowsOf(page, 'Shards')).toEqual([like(/ 0 B [\d.]+ KiB 0 100 /), like(/ 0 B 0 B 0 0 /)]);
  await screenshot(page, 'tiered-topic');
});

test('Cluster pictures the LSNs of each partition, and says why trimming is held and what to do', async () => {
  const page = await signedIn('cluster', 'watcher');
  await textsOf(rowsOf(page, 'Nodes')).toEqual([like(/^node-1 .* ok default 2 2 \d+% \d+% /)]);
  const partition = page.getByRole('region', { name: 'Partition 1' });
  const client = clientOfOwner();
  // Both are read anew each time, because the log may still grow.
  await expect
    .poll(async () => {
      const [leader] = (await client.cluster.partitions()).find(({ id }) => id === 1)?.replicas ?? [];
      const shown = (await partition.locator('dl').innerText()).replaceAll(/\s+/g, ' ').trim();
      return shown.replace(`Applied ${leader?.appliedLsn} Commit ${leader?.commitLsn}`, 'as the API says');
    })
    .toMatch(/^Trim point 0 Archived – Persisted \d+ as the API says$/);
  const widthOf = async (part: string) => (await partition.locator(part).boundingBox())?.width;
  expect([await widthOf('i.trim_point'), await widthOf('i.commit_lsn')]).toEqual([0, await widthOf('.lsn-bar')]);
  await partition.getByText('Trimming is held').click();
  await partition.getByText('set trim.mode to auto').waitFor();
});

test('the wizard makes a pipeline that a real agent runs, and its lag and losses show', async () => {
  const logs = path.join(node.directory, 'logs');
  mkdirSync(logs);
  const sample = `2026-01-31T12:00:00Z WARN ${markup}\nno-fields\n`;
  appendFileSync(path.join(logs, 'app.log'), sample);
  const [tokenFile, configFile] = [`${node.directory}/agent.token`, `${node.directory}/agent.json`];
  const settings = { group: 'shop', name: 'shop-1', allowedPaths: [logs], stateDir: `${node.directory}/agent` };
  writeFileSync(tokenFile, 'owner', { mode: 0o600 });
  writeFileSync(configFile, JSON.stringify({ ...settings, tokenFile, address: `127.0.0.1:${node.port}` }));
  const agent = new ServerProcess([launcher, 'agent'], configFile);
  onTestFinished(async () => void (await agent.kill()));

  const page = await signedIn('agents');
  await page.getByText('No losses are recorded.').waitFor();
  await page.getByRole('link', { name: 'New pipeline' }).click();
  const records = page.getByRole('list', { name: 'Parsed records' }).getByRole('listitem');
  await page.getByLabel('Sample lines').fill('{"user":{"id":7}}');
  await textsOf(records).toEqual([like(/user\.id ?7$/)]);
  await page.getByLabel('Sample lines').fill(sample);
  await page.getByLabel(/^Parser/).selectOption('regex');
  await page.getByLabel(/^Pattern/).fill('(\\w+)');
  await page.getByRole('alert').getByText('has no named group').waitFor();
  await page.getByLabel(/^Pattern/).fill('^(?<at>\\S+) (?<level>\\w+) (?<message>.*)');
  await page.getByLabel(/^Event time/).selectOption('at');
  await textsOf(records).toEqual([
    like(/event time ?2026-01-31 12:00:00.000 .* level ?WARN message ?<img/),
    like(/^no-/),
  ]);
  await page.getByText('1 not parsed').waitFor();

  await page.getByLabel('Name', { exact: true }).fill('app');
  await page.getByLabel(/^Groups/).fill('shop');
  await page.getByLabel(/^Paths/).fill('logs/*.log');
  await page.getByRole('button', { name: 'Create pipeline' }).click();
  await page.getByRole('alert').getByText('CONFIGURATION_INVALID').waitFor();
  await page.getByLabel(/^Paths/).fill(`${logs}/*.log`);
  await page.getByRole('button', { name: 'Create pipeline' }).click();
  await page.getByText(`logboom agent --group shop --allow-path ${logs}`, { exact: true }).waitFor();
  await screenshot(page, 'wizard-done');

  const stored = (topic: string) => expect.poll(() => node.call(`/v1/topics/${topic}/records`, undefined, 'owner'));
  await stored('app').toMatchObject({
    records: [{ attributes: { level: 'WARN', message: markup }, timestamp_unix_nanos: '1769860800000000000' }, {}],
  });
  await stored('logboom.losses').toMatchObject({ records: [{}] });
  const progress = { sourceCount: 3, lagBytes: 5 * 2 ** 20, problem: `${markup}\u202e` };
  await clientOfOwner().agents.heartbeat({ group: 'shop', id: 'slow', host: 'shop-2', progress });
  await page.getByRole('link', { name: 'See the agents' }).click();
  await textsOf(rowsOf(page, 'Agents')).toEqual([
    like(/^shop-2 .*<img .*\\u202e shop failing app: v1 pending 3 5 MiB/),
    like(/^shop-1 .* shop ok app v1 \d \d+ B/),
  ]);
  await textsOf(rowsOf(page, 'Groups of agents')).toEqual(['shop 2 1 silent or failing app 5 MiB']);
  await textsOf(page.getByRole('list', { name: 'Losses by cause' })).toEqual(['unparsed 1 time, 9 B']);
  await textsOf(rowsOf(page, 'Newest losses')).toEqual([like(/unparsed shop-1 \S+app\.log .* 1 9 B$/)]);
  await rowsOf(page, 'Newest losses').scrollIntoViewIfNeeded();
  await screenshot(page, 'agents');

  await rowsOf(page, 'Pipelines').getByRole('link').first().click();
  await page.getByRole('button', { name: 'Delete' }).click();
  await page.getByRole('button', { name: 'Stop it on all agents' }).click();
  await page.getByRole('button', { name: 'Restore' }).click();
  await textsOf(rowsOf(page, 'Versions')).toEqual([like(/^3, as 1 .* by owner/), like(/^2, deletion/), like(/^1 /)]);
});

test('a token sees only what it may, and is told what it may not', async () => {
  const page = await signedIn('topics', 'reader');
  await textsOf(rowsOf(page, 'Topics')).toEqual([like(/^web /)]);
  await textsOf(rowsOf(page, 'Consumer groups')).toEqual([like(/^billing /)]);
  await page.getByText('No exports.').waitFor();
  await page.getByRole('link', { name: 'Cluster' }).click();
  await page.getByText('token reader does not have the read or admin right on the cluster').waitFor();
  await page.getByRole('link', { name: 'Agents' }).click();
  await page.getByText('This token may not see agents').waitFor();
  await page.getByText('does not have the read right on stream logboom.losses').waitFor();

  const watcher = await signedIn('agents', 'watcher');
  await textsOf(rowsOf(watcher, 'Groups of agents')).toEqual([like(/^shop 2 .* app /)]);
  await textsOf(watcher.getByRole('heading', { level: 2 })).toEqual(['Groups', 'All agents', 'Loss ledger']);
  expect(await watcher.getByRole('link', { name: 'New pipeline' }).count()).toBe(0);
  await watcher.goto(`${node.url}/#/agents/new`);
  await watcher.getByText('This token may not create pipelines').waitFor();
});

test('the pages fit a phone', async () => {
  const page = await signedIn('topics', 'owner', { viewport: phone });
  for (const [view, last] of [
    ['topics', 'lake'],
    ['cluster', 'Partition 2'],
    ['agents', 'All entries'],
    ['agents/new', 'Create pipeline'],
  ] as const) {
    await page.goto(`${node.url}/#/${view}`);
    await page.getByText(last, { exact: true }).waitFor();
    expect(await page.locator('main').evaluate((main) => main.scrollWidth), view).toBeLessThanOrEqual(phone.width);
    await screenshot(page, `${view}-phone`);
  }
});

test.runIf(isSoak)('Cluster follows three nodes while one is killed and comes back', async () => {
  const cluster = await ClusterHosts.make({ partitions: 2, disk: { lowWaterMarkBytes: 0 } });
  const port = await freePorts(1);
  cluster.node(1).settings = { ...cluster.node(1).settings, api: { enabled: true, port } };
  await cluster.start();
  const page = await open(`http://127.0.0.1:${port}/#/cluster`);
  const totals = page.locator('.stat strong');
  const partition = page.getByRole('region', { name: 'Partition 1' });
  await textsOf(totals).toEqual(['3 of 3', '2 of 2', '9 of 9', like(/B$/)]);
  await partition.getByText('Trimming is held').click();
  await partition.getByText(/^Set snapshots.repository/).waitFor();

  await cluster.node(3).process.kill();
  await textsOf(totals).toEqual(['2 of 3', '2 of 2', '6 of 9', like(/B$/)]);
  await textsOf(rowsOf(page, 'Nodes').last()).toEqual([like(/^node-3 .* unreachable /)]);
  await page.getByText('Start the node if it is down.').waitFor();
  await partition.getByText('it does not answer, and keeps its log until it is back').waitFor();
  expect(await page.getByText('The cluster is healthy.').count()).toBe(0);

  await cluster.start();
  await page.getByText('The cluster is healthy.').waitFor();
  await textsOf(totals).toEqual(['3 of 3', '2 of 2', '9 of 9', like(/B$/)]);
});

test('a dropped file keeps its own times, and what is shown of it can be found', async () => {
  const page = await signedIn('topics', 'owner', { timezoneId: 'Europe/Berlin' });
  const upload = async (name: string, text: string): Promise<void> => {
    await page.getByRole('button', { name: 'Send logs' }).click();
    await page.locator('[type=file]').setInputFiles({ name, mimeType: 'text/x', buffer: Buffer.from(text) });
    await page.getByRole('button', { name: 'Append' }).click();
  };
  await upload('old.json', JSON.stringify([{ a: 1 }, { a: 2 }], null, 2));
  await page.getByText('Stored 2 lines.').waitFor();
  await page.keyboard.press('Escape');
  const escaped = String.raw`2019-07-01 12:00:00 ERROR no "M\u00fcller"`;
  await upload('old.log', `${escaped}\n  at pay()\n{"time":"2019-13-45T12:00:00Z"}\n`);
  await page.getByText('Marked 1 line with').waitFor();
  await screenshot(page, 'upload');
  const client = clientOfOwner();
  const { hits } = await client.search.page('{topic="old"} |= "pay()"');
  expect(hits.map((hit) => hit.timeNanos)).toEqual([BigInt(Date.parse('2019-07-01T10:00Z')) * 1_000_000n]);
  await client.append('old', [{ value: 'paid', attributes: { user: 'Müller' }, labels: { file: 'old.log' } }]);
  await page.getByRole('link', { name: 'Explore them' }).click();
  await expectTotal(page, '4 records');
  await searchFor(page, 'müller');
  await expect.poll(() => linesOf(page)).toEqual(['{user=Müller} paid', escaped]);
  await expectTotal(page, '2 records');
  await textsOf(page.locator('.hits mark')).toEqual(['Müller', String.raw`M\u00fcller`]);
  await screenshot(page, 'found');
});
