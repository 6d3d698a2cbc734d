import type { Page } from 'playwright-core';
import { beforeAll, expect, test } from 'vitest';
import { phone, screenshot } from './browser.js';
import { button, expectTotal, linesOf } from './explore-page.js';
import { useBrowser, useNode } from './support.js';

const node = useNode();
const open = useBrowser();

const startMs = Date.parse('2026-01-31T12:00:00Z');
const at = (second: number, host: string, msg: string): object => ({
  ts: new Date(startMs + second * 1000).toISOString(),
  host,
  msg,
});
const markup = '<img src=x onerror=alert(document.title)> was uploaded';
/** Twenty minutes of orders, and a host that times out in the sixteenth. */
const records = [
  ...Array.from({ length: 1200 }, (_, n) => at(n, `web-${n % 3}`, `level=info msg="order placed" order=${n}`)),
  ...Array.from({ length: 240 }, (_, n) => at(900 + n / 4, 'web-2', `level=error msg="database timeout" after=${n}ms`)),
  at(5, 'web-0', markup),
];
const explore = (parameters: string): string => `${node.url}/#/explore?topic=orders&${parameters}`;
const whole = 'from=2026-01-31T12:00:00Z&to=2026-01-31T12:20:00Z';
const templatesOf = (page: Page): Promise<string[]> => page.locator('.template > a').allTextContents();
const timeouts = 'level=error msg="database timeout" after=<_>';

beforeAll(async () => {
  await node.call('/v1/topics/orders/records?message_field=msg&time_field=ts&label_fields=host', records);
});

test('the tab folds a search into patterns, as text, and each leads to its lines', async () => {
  const page = await open(explore(whole));
  await page.getByRole('link', { name: 'Patterns' }).click();
  await expectTotal(page, '3 patterns in 1,441 records');
  expect((await templatesOf(page)).slice(0, 2)).toEqual(['level=info msg="order placed" order=<_>', timeouts]);
  expect(await page.locator('.example').last().textContent()).toBe(markup);
  expect(await page.locator('.pattern-list img').count()).toBe(0);
  await page.locator('.u-over').waitFor();
  await screenshot(page, 'patterns');
  await page.locator('.template > a').last().click();
  await expect.poll(() => linesOf(page)).toEqual([markup]);
});

test('dragging over a spike shows what is different in it', async () => {
  const page = await open(explore(`tab=patterns&${whole}`));
  await expectTotal(page, '3 patterns in 1,441 records');
  const { x, y, width } = (await page.locator('.u-over').boundingBox())!;
  const drag = async (firstBar: number, lastBar: number): Promise<void> => {
    await page.mouse.move(x + (width * (firstBar + 0.5)) / 120, y + 20);
    await page.mouse.down();
    await page.mouse.move(x + (width * (lastBar + 0.5)) / 120, y + 20);
    await page.mouse.up();
  };
  await drag(60, 70);
  await page.getByText('Nothing is new, gone or surging').waitFor();
  await drag(88, 97);
  await expect.poll(() => templatesOf(page)).toEqual([timeouts]);
  expect(await page.locator('.places').textContent()).toBe('100% in host=web-2');
  await screenshot(page, 'patterns-spike');
  await page.setViewportSize(phone);
  await screenshot(page, 'patterns-phone');
  await button(page, 'All patterns').click();
  await expectTotal(page, '3 patterns in 1,441 records');
});

test('a time that was zoomed into is compared with the time before', async () => {
  const page = await open(explore('from=2026-01-31T12:15:00Z&to=2026-01-31T12:16:00Z'));
  await button(page, 'What is different here?').click();
  await expect.poll(() => templatesOf(page)).toEqual([timeouts]);
  await page.locator('.template > a').click();
  await expectTotal(page, '240 records');
});
