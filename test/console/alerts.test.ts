/** Alerts in a browser, on one real node. The tests build on each other. */
import type { Locator, Page } from 'playwright-core';
import { beforeAll, expect, test } from 'vitest';
import { laptop, phone, screenshot } from './browser.js';
import { button, linesOf } from './explore-page.js';
import { useBrowser, useNode } from './support.js';

const node = useNode();
const open = useBrowser();

const markup = 'disk full <img src=x onerror=alert(document.title)>';
const append = (topic: string, minutesAgo: number, ...lines: string[]): Promise<unknown> =>
  node.call(
    `/v1/topics/${topic}/records?message_field=msg&time_field=ts&label_fields=host`,
    lines.map((msg) => ({ msg, host: 'db-1', ts: new Date(Date.now() - minutesAgo * 60_000).toISOString() })),
  );
const alertsOf = (page: Page): Locator => page.locator('.alert');
const storedRules = async (): Promise<string[]> =>
  (await node.call<{ groups: { group: { rules: { alert: string; expr: string }[] } }[] }>('/v1/rules')).groups.flatMap(
    ({ group }) => group.rules.map(({ alert, expr }) => `${alert}: ${expr}`),
  );

async function openDialog(): Promise<Page> {
  const page = await open(`${node.url}/#/explore?topic=db&q=disk`);
  await button(page, 'Alert on this search').click();
  await page.getByLabel('Name').fill('Disk');
  return page;
}

/** It also checks that nothing is wider than a phone. */
async function pictures(page: Page, name: string): Promise<void> {
  await screenshot(page, name);
  await page.emulateMedia({ colorScheme: 'dark' });
  await screenshot(page, `${name}-dark`);
  await page.setViewportSize(phone);
  for (const part of ['main', '.top-bar'])
    expect(await page.locator(part).evaluate(({ scrollWidth }) => scrollWidth)).toBeLessThanOrEqual(phone.width);
  await screenshot(page, `${name}-phone`);
  await page.setViewportSize(laptop);
  await page.emulateMedia({ colorScheme: 'light' });
}

beforeAll(async () => {
  await append('db', 300, 'disk slow', 'all is well');
  await append('db', 120, 'disk slow', 'disk slower', 'disk slowest');
  await append('other', 200, 'disk of another topic');
});

test('a search becomes a rule, after its past firings are shown; its alert has the line, and leads to it', async () => {
  const empty = await open(`${node.url}/#/alerts`);
  await empty.getByText('No rules yet').waitFor();
  await empty.getByText('No receiver is configured').waitFor();
  await screenshot(empty, 'alerts-empty');

  const page = await openDialog();
  await page.getByText('It would have fired 2 times').waitFor();
  expect(await storedRules()).toEqual([]);
  await button(page, 'Save the rule').click();
  await page.getByText('Nothing is firing or pending.').waitFor();
  await page.getByRole('cell', { name: 'ok', exact: true }).waitFor();

  // The line is three hours late.
  await append('db', 180, markup);
  await expect.poll(() => alertsOf(page).locator('.line').allTextContents()).toEqual([markup]);
  expect(await alertsOf(page).locator('header').textContent()).toMatch(/^firingDisk1 line · since /);
  await page.getByRole('link', { name: 'Show the lines' }).click();
  await expect.poll(() => linesOf(page)).toEqual([markup]);
});

test('a rule of the same name is replaced only when the user says so', async () => {
  const before = await storedRules();
  const page = await openDialog();
  await page.getByLabel('Fire on').selectOption('above');
  await page.getByLabel('More than').fill('2');
  await page.getByText('It would have fired once').waitFor();
  await button(page, 'Save the rule').click();
  await button(page, 'Replace it').waitFor();
  expect(await storedRules()).toEqual(before);
  await pictures(page, 'alert-dialog');
  await button(page, 'Replace it').click();
  await expect
    .poll(storedRules)
    .toEqual(['Disk: sum(count_over_time({topic="db"} |~ plain anywhere "(?i)disk" [5m])) > 2']);
});

test('firing alerts come first and stay text, a rule that fails says why, and one rule of a group can be deleted', async () => {
  const count = 'sum by (host) (count_over_time({topic="db"} |= "full" [6h]))';
  const annotations = { summary: `${markup} javascript:alert(1)`, runbook: 'See https://wiki.test/disk?a=1.' };
  const rules = [
    { alert: 'DiskFull', expr: count, labels: { severity: '<b>page</b>' }, annotations },
    { alert: 'StillFull', expr: count, for_ms: 3_600_000 },
    { alert: 'Broken', expr: 'sum(count_over_time({topic="db"} | json [6h]))' },
  ];
  await node.call('/v1/rules', { namespace: 'ops', groups: [{ name: 'disks', interval_ms: 1000, rules }] });
  const page = await open(`${node.url}/#/alerts`);
  const full = alertsOf(page).filter({ hasText: 'DiskFull' });
  await full.locator('.line', { hasText: markup }).waitFor();
  await expect.poll(() => alertsOf(page).last().locator('header').textContent()).toMatch(/^pendingStillFullvalue 1 /);
  expect(await full.getByRole('list', { name: 'Labels' }).textContent()).toContain('severity=<b>page</b>');
  expect(await page.locator('main :is(img, b)').count()).toBe(0);
  expect(await full.locator('dd a').evaluateAll((links) => links.map((link) => link.getAttribute('href')))).toEqual([
    'https://wiki.test/disk?a=1',
  ]);
  const broken = page.getByRole('row', { name: /^Broken/ });
  await broken.getByText('JSONParserErr').waitFor();
  await pictures(page, 'alerts');

  await button(broken, 'Delete').click();
  await button(page, 'Delete the rule').click();
  await broken.waitFor({ state: 'detached' });
  await button(page.getByRole('row', { name: /^Disk sum/ }), 'Delete').click();
  await button(page, 'Delete the rule').click();
  await expect.poll(storedRules).toEqual([`DiskFull: ${count}`, `StillFull: ${count}`]);

  await full.getByTitle('Open the record').click();
  await page.getByRole('complementary', { name: 'Record' }).getByText(markup).waitFor();
  await expect.poll(() => linesOf(page)).toEqual([markup]);
});

test('one alert or a whole rule is silenced, and the silence is ended', async () => {
  const page = await open(`${node.url}/#/alerts`);
  const full = alertsOf(page).filter({ hasText: 'DiskFull' });
  const silences = async (): Promise<object[]> =>
    (
      await node.call<{ groups: { rules: { silences: object[] }[] }[] }>('/v1/rules?namespace=ops')
    ).groups[0]!.rules.flatMap((rule) => rule.silences);
  await button(full, 'Silence').click();
  await page.getByLabel('Duration').selectOption('1 day');
  await pictures(page, 'silence-dialog');
  await button(page, 'Start the silence').click();
  await full.getByText('One alert, until').waitFor();
  const [one] = (await silences()) as { from_unix_ms: number; until_unix_ms: number }[];
  expect(one!.until_unix_ms - one!.from_unix_ms).toBeCloseTo(86_400_000, -1);

  const row = page.getByRole('row', { name: /^StillFull/ });
  await button(row, 'Silence').click();
  await button(page, 'Start the silence').click();
  await alertsOf(page).filter({ hasText: 'StillFull' }).getByText('The whole rule, until').waitFor();
  await pictures(page, 'silenced');
  for (const place of [full, row]) await button(place, 'End the silence').click();
  await expect.poll(() => page.locator('.silence').count()).toBe(0);
  expect(await silences()).toEqual([]);
});

test('an edit changes only what was edited, and not a rule that somebody else has changed', async () => {
  const rule = {
    alert: 'Slow',
    expr: '# Always on.\nvector(1)\n',
    for_ms: 90_500,
    keep_firing_for_ms: 1000,
    labels: { teamName: '{{ $labels.host }}' },
    annotations: { summary: `${markup}\r\n  second line\n` },
  };
  const settings = { name: 'all', interval_ms: 120_000, limit: 7, query_offset_ms: 5000, labels: { site: 'a' } };
  const groupWith = (first: object) => ({ ...settings, rules: [first, { ...rule, alert: 'Other' }] });
  const apply = () => node.call('/v1/rules', { namespace: 'file', groups: [groupWith(rule)] });
  await apply();
  const page = await open(`${node.url}/#/alerts`);
  const row = page.getByRole('row', { name: /^Slow/ });
  await button(row, 'Edit').press('Enter');
  await button(page, 'Add a label').press('Enter');
  await page.keyboard.type('teamName');
  await page.keyboard.press('Tab');
  await page.keyboard.type('page');
  await button(page, 'Save the rule').press('Enter');
  await page.getByText('Two labels are called "teamName"').waitFor();
  await pictures(page, 'alert-edit');
  await page.getByLabel('Key of label 2').fill('severity');
  await page.keyboard.press('Enter');
  await row.getByText('severity=page').waitFor();
  const { groups } = await node.call<{ groups: { group: object }[] }>('/v1/rules?namespace=file');
  expect(groups[0]!.group).toEqual(groupWith({ ...rule, labels: { ...rule.labels, severity: 'page' } }));

  await button(row, 'Edit').click();
  await apply();
  await button(page, 'Save the rule').click();
  await page.getByText('changed or deleted meanwhile').waitFor();
});

test('a rule takes the search language and a time to wait, and its group follows a new name', async () => {
  const page = await openDialog();
  await page.getByLabel('Search or LogQL').fill('host:db-* (slower OR slowest)');
  await page.getByText('It would have fired once').waitFor();
  await page.getByLabel('Fire on').selectOption('above');
  await page.getByLabel('Pending for').fill('1h30m');
  await button(page, 'Save the rule').click();
  await button(page.getByRole('row', { name: /^Disk for 1.5 h/ }), 'Edit').click();
  const [expr] = (await storedRules()).flatMap((rule) => /^Disk: (.*) > 10$/.exec(rule)?.[1] ?? []);
  await page.getByLabel('More than').fill('5');
  await page.getByLabel('Name').fill('Renamed');
  await page.keyboard.press('Enter');
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  expect(await node.call('/v1/rules?namespace=console')).toMatchObject({
    groups: [{ group: { name: 'Renamed', rules: [{ alert: 'Renamed', expr: `${expr} > 5`, for_ms: 5_400_000 }] } }],
  });
});
