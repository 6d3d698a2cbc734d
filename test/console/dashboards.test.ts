/** Dashboards and saved searches in a browser, on one real node with tokens. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import type { Locator, Page } from 'playwright-core';
import { beforeAll, expect, test } from 'vitest';
import { isSoak } from '../support/rounds.js';
import { tokensFileOf } from '../support/secured-node.js';
import { laptop, phone, screenshot } from './browser.js';
import { button, expectTotal } from './explore-page.js';
import { useBrowser, useNode } from './support.js';

const node = useNode((directory) => {
  const tokensFile = path.join(directory, 'tokens.json');
  const tokens = tokensFileOf({
    owner: { token: 'owner', grants: [{ streams: '*', rights: ['read', 'append', 'admin'] }] },
    viewer: { token: 'viewer', grants: [{ streams: 'web', rights: ['read'] }] },
  });
  writeFileSync(tokensFile, tokens);
  return { security: { tokensFile } };
});
const open = useBrowser();

const markup = '<img src=x onerror=alert(1)> ../50%?#';
const openAs = (token: string, route: string): Promise<Page> =>
  open(`${node.url}/#/${route}`, {
    storageState: {
      cookies: [],
      origins: [{ origin: node.url, localStorage: [{ name: 'logboom.token', value: token }] }],
    },
  });
const put = (name: string, panels: object[]): Promise<unknown> =>
  node.call('/v1/views', { views: [{ kind: 'dashboard', name, description: markup, panels }], force: true }, 'owner');
const panelOf = (page: Page, name: string): Locator => page.getByRole('region', { name, exact: true });
const titlesOf = (page: Page): Promise<string[]> => page.locator('.panels header h2').allTextContents();
const countsOf = (page: Page): Promise<string[]> => page.locator('.panel-count').allTextContents();

/** Reaches the control by Tab, and presses Enter. */
async function press(control: Locator): Promise<void> {
  const { keyboard } = control.page();
  for (let tabs = 0; !(await control.evaluate((element) => element === document.activeElement)); tabs++) {
    expect(tabs).toBeLessThan(60);
    await keyboard.press('Tab');
  }
  await keyboard.press('Enter');
}

async function pictures(page: Page, name: string): Promise<void> {
  if (!isSoak) return;
  await screenshot(page, name);
  await page.emulateMedia({ colorScheme: 'dark' });
  await screenshot(page, `${name}-dark`);
  await page.setViewportSize(phone);
  await expect
    .poll(() => page.locator('main').evaluate(({ scrollWidth }) => scrollWidth))
    .toBeLessThanOrEqual(phone.width);
  await screenshot(page, `${name}-phone`);
  await page.setViewportSize(laptop);
  await page.emulateMedia({ colorScheme: 'light' });
}

beforeAll(async () => {
  // Forty records are of the last hour and forty are older. Every fourth is an error.
  const records = Array.from({ length: 80 }, (_, at) => ({
    ts: new Date(Date.now() - (at < 40 ? at + 1 : at + 60) * 60_000).toISOString(),
    host: `web-${at % 2}`,
    msg: `${at % 4 === 0 ? 'level=error status=502' : 'level=info status=200'} duration_ms=${(at * 37) % 200} note="${markup}"`,
  }));
  for (const topic of ['web', 'pay'])
    await node.call(`/v1/topics/${topic}/records?message_field=msg&time_field=ts&label_fields=host`, records, 'owner');
});

test.runIf(isSoak)(
  'by keyboard alone, a search is saved and becomes a dashboard; the link opens it for another token',
  async () => {
    const page = await openAs('owner', 'explore?q=topic:web+status>=500&where=host=web-0&column=status&from=6h');
    await press(button(page, 'Save or open'));
    await page.keyboard.insertText(markup);
    await page.keyboard.press('Enter');
    const link = await page.locator('dialog pre').innerText();
    await pictures(page, 'save-search');
    await page.keyboard.press('Escape');
    await press(button(page, 'Add to dashboard'));
    await page.getByRole('combobox', { name: 'Add to' }).waitFor();
    for (const key of ['Tab', 'ArrowDown', 'Tab', 'Tab']) await page.keyboard.press(key);
    await page.keyboard.insertText(markup);
    await pictures(page, 'add-to-dashboard');
    await page.keyboard.press('Enter');
    await expect.poll(() => countsOf(page)).toEqual(['20']);
    expect(await page.locator('h1').textContent()).toBe(markup);

    const other = await openAs('viewer', link.split('#/')[1]!);
    await expectTotal(other, '20 records');
    expect(other.url()).toMatch(/where=host%3Dweb-0/);
    expect(other.url()).toMatch(/column=status/);
    expect(other.url()).toMatch(/topic=web/);
  },
);

test("panels share a time range, and run with the viewer's permissions", async () => {
  await put('Shop', [
    { title: 'Errors', show: 'count', query: 'level:error' },
    { title: 'Payments', show: 'count', topic: 'pay' },
    { title: 'Requests', topic: 'web' },
    { title: 'By host', width: 1, query: 'sum by (host) (count_over_time({topic="web"} [5m]))' },
    { title: 'Named in the query', show: 'count', query: 'topic:pay' },
    { title: 'Latency', topic: 'web', graph: 'duration_ms' },
    { title: markup, show: 'list', width: 3, topic: 'web', query: 'status>=500', columns: ['duration_ms'] },
    { title: 'Mistyped', width: 1, query: '{} | nope(' },
  ]);
  const page = await openAs('viewer', 'dashboards/Shop');
  await expect.poll(() => page.getByText('You may not read').count()).toBe(2);
  await expect.poll(() => countsOf(page)).toEqual(['10']);
  for (const title of ['Requests', 'By host', 'Latency']) await panelOf(page, title).locator('canvas').waitFor();
  await panelOf(page, 'Mistyped').getByText('QUERY_INVALID').waitFor();
  await expect.poll(() => panelOf(page, markup).locator('.line', { hasText: markup }).count()).toBe(10);
  for (const title of ['Payments', 'Named in the query']) expect(await titlesOf(page)).not.toContain(title);
  expect(await page.locator('main img').or(button(page, 'Edit')).count()).toBe(0);
  await pictures(page, 'dashboard');
  await page.getByLabel('Time range').selectOption('6h');
  await expect.poll(() => countsOf(page)).toEqual(['20']);
  await page.getByRole('link', { name: 'Errors' }).click();
  await expectTotal(page, '20 records');
});

test('one click goes back to an earlier version, and the save dialog says who will see a query', async () => {
  const [a, b, secret] = [
    { title: 'A', show: 'count', topic: 'web' },
    { title: markup, show: 'count', topic: 'web' },
    { title: 'Secret', show: 'count', query: 'topic:pay' },
  ];
  for (const panels of [[a, secret], [a, b], [{ ...a, query: 'level:error' }]]) await put('Past', panels);
  const page = await openAs('viewer', 'dashboards/Past');
  await expect.poll(() => countsOf(page)).toEqual(['10']);
  await button(page, 'History').click();
  await expect
    .poll(() => page.locator('.versions p').allTextContents())
    .toEqual([`Brings back "${markup}". Changes "A".`, 'Changes "A". Has panels that you may not read.']);
  await pictures(page, 'dashboard-history');
  await button(page, 'Go back').click();
  await expect.poll(() => countsOf(page)).toEqual(['40', '40']);
  expect(await titlesOf(page)).toEqual(['A', markup]);

  await page.goto(`${node.url}/#/explore?where=topic=web`);
  await button(page, 'Save or open').click();
  await page.getByText('Only readers of this topic will see the query.').waitFor();
});

test.runIf(isSoak)("an edit keeps another's changes, and asks before it replaces one", async () => {
  const [a, b, c] = ['A', 'B', 'C'].map((title) => ({ title, show: 'count', topic: 'web' }));
  await put('Team', [a!, b!]);
  const page = await openAs('viewer', 'dashboards/Team');
  await press(button(page, 'Edit'));
  await press(button(panelOf(page, 'A'), 'Change'));
  await page.keyboard.press('Tab');
  await page.keyboard.insertText('level:error');
  const theirs = { ...a, query: 'theirs', width: 2 };
  await put('Team', [b!, theirs]);
  await press(button(page, 'Save'));
  await page.getByText('someone has set query to "theirs"').waitFor();
  await pictures(page, 'dashboard-conflict');
  // This change comes between the page's read and its write.
  await page.route('**/v1/views', (route) => put('Team', [theirs, b!, c!]).then(() => route.continue()), { times: 1 });
  await page.keyboard.press('Enter');
  await expect.poll(() => countsOf(page)).toEqual(['10', '40', '40']);
  expect(await node.call('/v1/view?kind=dashboard&name=Team', undefined, 'owner')).toMatchObject({
    view: { panels: [{ query: 'level:error', width: 2 }, b, c] },
  });

  await press(button(panelOf(page, 'A'), 'Move later'));
  await expect.poll(() => titlesOf(page)).toEqual(['B', 'A', 'C']);
  await page.keyboard.press('Enter');
  await expect.poll(() => titlesOf(page)).toEqual(['B', 'C', 'A']);
  await press(button(panelOf(page, 'A'), 'Remove the panel'));
  await press(button(page, 'Remove'));
  await expect.poll(() => titlesOf(page)).toEqual(['B', 'C']);

  await page.goto(`${node.url}/#/explore?topic=web&q=level:info`);
  await button(page, 'Add to dashboard').click();
  await page.getByRole('combobox', { name: 'Add to' }).waitFor();
  await page.getByLabel('Title').fill('B');
  await page.getByLabel('Show as').selectOption('count');
  await button(page, 'Add').click();
  await button(page, 'Replace it').click();
  await expect.poll(() => countsOf(page)).toEqual(['30', '40']);
});

test.runIf(isSoak)('a copy belongs to its maker, who can lock and delete it', async () => {
  await put(
    'Mixed',
    ['web', 'pay'].map((topic) => ({ title: topic, topic, show: 'count' })),
  );
  const page = await openAs('viewer', 'dashboards/Mixed');
  for (const name of ['Make a copy', 'Save the copy', 'Edit', 'Settings']) await press(button(page, name));
  await page.getByLabel('Opens with').selectOption('6h');
  await page.getByRole('checkbox').check();
  await press(button(page, 'Save'));
  await page.getByText('Locked').waitFor();
  await expect.poll(() => countsOf(page)).toEqual(['80']);
  await pictures(page, 'dashboard-editing');
  await page.keyboard.press('6');
  await button(page, 'Delete').waitFor();
  await pictures(page, 'dashboards');
  for (const name of ['Delete', 'Delete it']) await press(button(page, name));
  await page.getByRole('link', { name: 'Mixed (copy)' }).waitFor({ state: 'detached' });
  await page.goBack();
  await page.getByText('There is no such dashboard').waitFor();
});
