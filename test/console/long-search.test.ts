/** Searches of many pages. The time budget is set to zero, so that a page ends after a few segments on any machine. */
import type { Locator, Page, Route } from 'playwright-core';
import { beforeAll, expect, test } from 'vitest';
import { eventually } from '../support/patience.js';
import { screenshot } from './browser.js';
import { button, downloadBy, expectTotal, linesOf, loadedOf, rowsOf, searchFor } from './explore-page.js';
import { useBrowser, useNode } from './support.js';

const node = useNode(() => ({
  query: { threads: 1, series: 50 },
  sealing: { segmentBatches: 1, intervalMs: 20, merge: false },
}));
const open = useBrowser();

/** Three records share each second, also on the borders of bars, of segments and of the first 500 hits. */
const startMs = Date.parse('2026-01-31T12:00:00Z');
const records = Array.from({ length: 1800 }, (_, n) => ({
  ts: new Date(startMs + Math.floor(n / 3) * 1000).toISOString(),
  host: `web-${n % 3}`,
  pod: `pod-${n % 20}`,
  msg: `level=${n % 10 === 0 ? 'error' : 'info'} order=${n}${n % 100 === 0 ? ' refund' : ''}`,
}));
const refunds = records.map(({ msg }) => msg).filter((line) => line.includes('refund'));
const range = 'from=2026-01-31T12:00:00Z&to=2026-01-31T12:10:00Z';

beforeAll(async () => {
  const fields = 'message_field=msg&time_field=ts&label_fields=host';
  // The first 500 hits leave 33 of these 45 segments to count. The tests need that to take more than one page.
  for (let at = 0; at < records.length; at += 40)
    await node.call(`/v1/topics/shop/records?${fields}`, records.slice(at, at + 40));
  const sealed = { shards: [{ sealed_records: records.length }] };
  await eventually(async () => expect(await node.call('/v1/topics/shop')).toMatchObject(sealed));
  await node.call(`/v1/topics/pods/records?${fields},pod`, records);
});

/** Stands between the console and the node's `/v1/query`. */
class Queries {
  readonly sent: URLSearchParams[] = [];
  /** The requests that have no answer yet. */
  readonly held: Route[] = [];
  holds: (params: URLSearchParams) => boolean = () => false;

  async handle(route: Route): Promise<void> {
    const params = new URLSearchParams(route.request().postData() ?? '');
    this.sent.push(params);
    if (this.holds(params)) return void this.held.push(route);
    if (params.has('budget')) params.set('budget', '0ms');
    await route.continue({ postData: params.toString() });
  }

  /** Waits for a held request, and lets all later ones pass. */
  async takeHeld(): Promise<Route> {
    await expect.poll(() => this.held.length).toBe(1);
    this.holds = () => false;
    return this.held.pop()!;
  }
}

const isCount = (params: URLSearchParams): boolean => params.get('query')!.includes('count_over_time');
const isLaterPage = (params: URLSearchParams): boolean => params.has('page_token');

async function explore(parameters: string, holds?: Queries['holds']): Promise<{ page: Page; queries: Queries }> {
  const page = await open('about:blank');
  const queries = new Queries();
  if (holds !== undefined) queries.holds = holds;
  await page.route('**/v1/query', (route) => queries.handle(route));
  await page.goto(`${node.url}/#/explore?${parameters}`);
  return { page, queries };
}

const progressOf = (page: Page): Locator => page.getByRole('group', { name: 'Progress' });
const unfinishedChart = (page: Page): Locator =>
  page.getByRole('img', { name: 'Not fully counted from 2026-01-31 12:00:00 to' });

async function expectCounts(page: Page, levels: string[], perHost: number): Promise<void> {
  await expect
    .poll(() => page.getByRole('group', { name: 'Levels' }).getByRole('button').allTextContents())
    .toEqual(levels);
  for (const host of ['web-0', 'web-1', 'web-2']) await button(page, `${host} ${perHost}`).waitFor();
  await page.getByRole('img', { name: /per bar$/ }).waitFor();
}

async function expectCancelled(route: Route): Promise<void> {
  await expect.poll(() => route.request().failure()?.errorText).toBe('net::ERR_ABORTED');
}

function refuse(route: Route, reason: string, facts = {}): Promise<void> {
  return route.fulfill({ status: 400, json: { error: { reason, message: 'Refused.', retryable: false, facts } } });
}

test('rare hits appear as they are found, stay after Stop, and are counted without a second scan', async () => {
  const { page, queries } = await explore(
    `topic=shop&q=refund&${range}`,
    (params) => Number(params.get('limit')) < 500,
  );
  const held = await queries.takeHeld();
  await progressOf(page)
    .getByText(/^Searching: [1-9]\d?% done, as far as 2026-01-31 12:0/)
    .waitFor();
  await unfinishedChart(page).waitFor();
  const found = await linesOf(page);
  expect(found.length).toBeLessThan(refunds.length);
  expect(found).toEqual(refunds.slice(-found.length).reverse());
  expect(await page.locator('.total').textContent()).toContain(`At least ${found.length} record`);

  await button(page, 'Stop').click();
  await expectCancelled(held);
  await page
    .locator('[aria-live]')
    .getByText(/^Stopped searching: \d+% done/)
    .waitFor();
  expect(await linesOf(page)).toEqual(found);
  await screenshot(page, 'explore-stopped');
  // The button has kept the focus.
  await page.keyboard.press('Enter');
  await expectCounts(page, ['error 18'], 6);
  expect(await linesOf(page)).toEqual(refunds.toReversed());
  await progressOf(page).waitFor({ state: 'detached' });
  expect(queries.sent.filter(isCount)).toEqual([]);

  await button(page, 'Download').click();
  expect(String(await downloadBy(page, button(page, 'Text')))).toBe(`${refunds.join('\n')}\n`);
});

test('one count after the hits serves histogram and facets, and the list scrolls on while it is stopped', async () => {
  const { page, queries } = await explore(
    `topic=shop&q=order&${range}`,
    (params) => isCount(params) && isLaterPage(params),
  );
  const held = await queries.takeHeld();
  await progressOf(page)
    .getByText(/^Counting: \d\d% done/)
    .waitFor();
  await unfinishedChart(page).waitFor();
  await page.getByRole('button', { name: /^web-0 \d+\+$/ }).waitFor();
  expect(queries.sent.slice(queries.sent.findIndex(isCount)).every(isCount)).toBe(true);
  await page.keyboard.press('s');
  await expectCancelled(held);
  await page.locator('.hits').press('End');
  await expect.poll(() => loadedOf(page)).toBe(1000);
  await button(page, 'Continue').click();
  await expectCounts(page, ['error 180', 'info 1,620'], 600);
  // The 500th hit is at 433 s, and a bar has 5 s.
  const counts = queries.sent.filter((params) => isCount(params) && !isLaterPage(params));
  expect(counts.map((params) => params.get('until_unix_nanos'))).toEqual([`${startMs + 434_999}999999`]);
});

test('counts are exact in both orders, for a short last bar, for all time, live, and past the limit of series', async () => {
  const { page } = await explore('topic=shop&q=order&order=oldest&from=2026-01-31T12:00:10Z&to=2026-01-31T12:09:53Z');
  await expectCounts(page, ['error 175', 'info 1,574'], 583);
  for (const parameters of ['topic=shop&from=all', 'topic=shop&from=all&live=on', `topic=pods&q=order&${range}`]) {
    const row = await rowsOf(page).first().elementHandle();
    await page.goto(`${node.url}/#/explore?${parameters}`);
    await row.waitForElementState('hidden');
    await expectCounts(page, ['error 180', 'info 1,620'], 600);
  }
  await button(page, 'pod-0 90').waitFor();
  await page.goto(`${node.url}/#/explore?topic=shop&${range}&q=sum(count_over_time({}[1h]))`);
  await expect.poll(() => page.locator('tbody td:last-child').allTextContents()).toEqual(['1,800']);
});

test('a new search cancels the old one, and one that fails halfway can go on', async () => {
  const { page, queries } = await explore(`topic=shop&q=error&${range}`, isLaterPage);
  const old = await queries.takeHeld();
  queries.holds = isLaterPage;
  await searchFor(page, 'refund');
  await expectCancelled(old);
  await refuse(await queries.takeHeld(), 'QUERY_FAILED');
  await page.getByRole('alert').getByText('QUERY_FAILED').waitFor();
  await button(page, 'Continue').click();
  await expect.poll(() => linesOf(page)).toEqual(refunds.toReversed());
  expect(await page.getByRole('alert').count()).toBe(0);
});

test('a node of release 0.4.0 behind the same address delays a search, or answers it whole', async () => {
  const { page, queries } = await explore(`topic=shop&q=refund&${range}`, isLaterPage);
  const refuseBudget = (route: Route): Promise<void> => refuse(route, 'INVALID_ARGUMENT', { parameter: 'budget' });
  const withBudget = await queries.takeHeld();
  queries.holds = isLaterPage;
  await refuseBudget(withBudget);
  await refuse(await queries.takeHeld(), 'PAGE_TOKEN_INVALID');
  await expectTotal(page, '18 records');

  await page.route('**/v1/query', (route) =>
    route.request().postData()!.includes('budget=') ? refuseBudget(route) : route.continue(),
  );
  await searchFor(page, 'order');
  await expectCounts(page, ['error 180', 'info 1,620'], 600);
});
