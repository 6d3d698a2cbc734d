import type { Page } from 'playwright-core';
import { beforeAll, describe, expect, test } from 'vitest';
import { phone, screenshot } from './browser.js';
import { button, downloadBy, expectTotal, linesOf, loadedOf, rowsOf, searchFor } from './explore-page.js';
import { useBrowser, useNode } from './support.js';

// A page has fewer hits than the console asks for, and a field more values than a query may have series.
const node = useNode(() => ({ query: { hits: 400, series: 100 } }));
const open = useBrowser();

/** One a second for 20 minutes, from three hosts. Every tenth is an error. */
const startMs = Date.parse('2026-01-31T12:00:00Z');
const orders = Array.from({ length: 1200 }, (_, n) => ({
  ts: new Date(startMs + n * 1000).toISOString(),
  host: `web-${n % 3}`,
  msg: n % 10 === 0 ? `level=error order=${n} status=502 msg="Payment Timeout"` : `level=info order=${n} status=201`,
}));
/** A row of the list has the message first, and an opened record has a line for each pair. */
const listed = orders.map(({ msg }) => msg.replace(/(.*) msg="(.*)"/, '$2 $1'));
const openedOf = (n: number): string => orders[n]!.msg.replaceAll(/ (?=\w+=)/g, '\n');
const ofOrders = 'topic=orders&from=2026-01-31T12:00:00Z&to=2026-01-31T12:20:00Z';
const explore = (parameters: string): string => `${node.url}/#/explore?${parameters}`;
const levelsOf = (page: Page): Promise<string[]> =>
  page.getByRole('group', { name: 'Levels' }).getByRole('button').allTextContents();

test('a new node says how to begin, and shows the first line by itself', async () => {
  const page = await open(node.url);
  await page.getByText('No logs yet').waitFor();
  await screenshot(page, 'explore-new');
  await node.call('/v1/topics/hello/records', '\ufeffhello from Windows\r\n');
  await expect.poll(() => linesOf(page)).toEqual(['hello from Windows']);
});

describe('with records', () => {
  beforeAll(async () => {
    await node.call('/v1/topics', { name: 'orders', shards: 2 });
    await node.call(
      '/v1/topics/orders/records?message_field=msg&time_field=ts&label_fields=host&key_field=host',
      orders,
    );
  });

  test('says which parts of a link it cannot use', async () => {
    const page = await open(explore('topic=orders&from=yesterday&where=host&where=host=web-1'));
    const notices = (): Promise<string[]> => page.locator('.notice.warn').allTextContents();
    await expect.poll(notices).toEqual([expect.stringContaining('"host"'), expect.stringContaining('time range')]);
    await button(page, 'Search all time').click();
    await expectTotal(page, '400 records');
    expect(await notices()).toEqual([]);
  });

  test('finds old records by words and by LogQL, and shows errors in the words of the API', async () => {
    const page = await open(explore('topic=orders'));
    await button(page, 'Search all time').click();
    await expectTotal(page, '1,200 records');
    await searchFor(page, '"payment timeout" "order=11" -"order=110"');
    await expectTotal(page, '9 records');
    expect(await rowsOf(page).first().locator('mark').allTextContents()).toEqual(['Payment Timeout', 'order=11']);
    await searchFor(page, '{host="web-1"} | logfmt | order < 8');
    await expect.poll(() => linesOf(page)).toEqual([7, 4, 1].map((n) => listed[n]));
    await searchFor(page, '{} | logfmt | ');
    await page
      .getByRole('alert')
      .filter({ hasText: /Line \d, column \d+ of the query.*QUERY_INVALID/ })
      .waitFor();
    await screenshot(page, 'explore-error');
    await searchFor(page, 'sum by (host) (count_over_time({} [30s]))');
    await expect.poll(() => page.locator('tbody td:last-child').allTextContents()).toEqual(['10', '10', '10']);
    await screenshot(page, 'explore-metric');
  });

  test('the histogram counts just what the list has, and zooms by dragging', async () => {
    // Both ends lie on a record, and the length is no multiple of a bar.
    const page = await open(explore('topic=orders&from=2026-01-31T12:00:10Z&to=2026-01-31T12:05:13Z'));
    await expect.poll(() => levelsOf(page)).toEqual(['error 31', 'info 272']);
    await expect.poll(() => loadedOf(page)).toBe(303);
    const { x, y, width } = (await page.locator('.u-over').boundingBox())!;
    const barAt = (bar: number): number => x + (width * (bar + 0.5)) / 61;
    await page.mouse.move(barAt(10), y + 20);
    await expect.poll(() => page.locator('.chart-tooltip').textContent()).toBe('2026-01-31 12:01:00info4error1');
    await page.mouse.down();
    await page.mouse.move(barAt(13), y + 20);
    await page.mouse.up();
    await expect.poll(() => linesOf(page)).toEqual(listed.slice(60, 80).reverse());
    await page.goBack();
    await expectTotal(page, '303 records');

    await page.getByLabel('Time range').selectOption('custom');
    await page.getByLabel('To', { exact: true }).fill('2026-01-31T12:00:15');
    await button(page, 'Apply').click();
    await expectTotal(page, '5 records');
    await button(page, 'Zoom out').click();
    await expectTotal(page, '15 records');
  });

  test('labels, fields and levels have counts and filter, and the URL has the whole view', async () => {
    const page = await open(explore(ofOrders));
    const facet = (name: string) => page.getByRole('region', { name, exact: true });
    await button(facet('host'), 'web-1 400').click();
    await expectTotal(page, '400 records');
    await button(page, 'order').click();
    await facet('order').getByText('These counts cover the first 400 records').waitFor();
    await button(page, 'status').click();
    await button(facet('status'), '201 360').waitFor();
    await button(facet('status'), 'Exclude 201').click();
    await expectTotal(page, '40 records');
    await button(page, 'error 40').click();
    await button(page, 'Newest first').click();
    await rowsOf(page).filter({ hasText: 'order=40 status' }).click();
    await button(page, 'Show context').click();

    const other = await open(page.url());
    await expect.poll(async () => (await linesOf(other))[0]).toBe(listed[10]);
    expect(await other.locator('.chip').allTextContents()).toEqual(['host = web-1', 'status ≠ 201', 'level = error']);
    expect(await other.locator('.whole-line').textContent()).toBe(openedOf(40));
    const ofSource = listed.filter((_, n) => orders[n]!.host === 'web-1');
    await expect.poll(() => other.locator('.context .line').allTextContents()).toEqual(ofSource.slice(0, 14 + 25));
    expect(await other.locator('.context [aria-current] .line').textContent()).toBe(listed[40]);
    await screenshot(other, 'explore-context');
    await button(other, 'Show later lines').click();
    await expect.poll(() => other.locator('.context .line').count()).toBe(14 + 75);
  });

  test('a field is found as an attribute, in JSON and in logfmt', async () => {
    const lines = ['{"trace":{"id":"t1"},"tags":["gift"]}', 'msg="a b" trace.id=t1', 'plain'];
    await node.call('/v1/topics/mixed/records', [lines[0], 'trace_id=t2', lines[1]].join('\n'));
    await node.call('/v1/topics/mixed/records?message_field=msg', {
      msg: lines[2],
      trace_id: 't1',
      '@version': 1,
      tags: ['gift', 'express'],
    });
    const page = await open(explore('topic=mixed&order=oldest'));
    await rowsOf(page).first().click();
    await button(page, 'Only this trace.id').click();
    await expect.poll(() => linesOf(page)).toEqual([lines[0], 'a b trace.id=t1', 'plain']);

    await rowsOf(page).last().click();
    await button(page, 'Only this @version').waitFor();
    await button(page.getByRole('region', { name: 'tags' }), 'tags').click();
    await button(page, 'gift 2').waitFor();
    await button(page, 'Only this tags').last().click();
    await expect.poll(() => linesOf(page)).toEqual(['plain']);
  });

  test('an empty field is listed, and its filter leaves out the records that lack it', async () => {
    const lines = ['{"user":""}', '{"user":"ann"}', '{"id":1}'];
    await node.call('/v1/topics/blank/records', lines.join('\n'));
    const page = await open(explore('topic=blank&order=oldest'));
    await rowsOf(page).first().click();
    await button(page, 'Only this user').click();
    await button(page, 'Remove the filter on user').waitFor();
    await expect.poll(() => linesOf(page)).toEqual([lines[0]]);
  });

  test('a link shows a record that is not loaded', async () => {
    const page = await open(explore(`${ofOrders}&record=hello%230:0`));
    expect(await page.locator('.whole-line').textContent()).toBe(String.raw`\ufeffhello from Windows\r`);
  });

  test('works by the keyboard alone, to the last page', async () => {
    const page = await open(explore(ofOrders));
    await rowsOf(page).first().waitFor();
    for (const key of ['j', 'j', 'Enter', 'ArrowDown']) await page.keyboard.press(key);
    await expect.poll(() => page.locator('.whole-line').textContent()).toBe(openedOf(1197));
    await page.keyboard.press('Escape');
    await page.locator('.details').waitFor({ state: 'detached' });
    await expect
      .poll(async () => {
        await page.keyboard.press('End');
        return (await linesOf(page)).at(-1);
      })
      .toBe(listed[0]);
    expect(await loadedOf(page)).toBe(1200);
    await page.keyboard.press('/');
    await page.keyboard.type('order=77* 502\n');
    await expect.poll(() => linesOf(page)).toEqual([listed[770]]);
    await page.keyboard.press('Escape');
    await page.keyboard.press('?');
    await page.getByRole('dialog', { name: 'Keyboard shortcuts' }).waitFor();
  });

  test('downloads all hits, oldest first', async () => {
    const page = await open(explore(`${ofOrders}&column=status`));
    await button(page, 'Download').click();
    expect(String(await downloadBy(page, button(page, 'Text')))).toBe(orders.map(({ msg }) => `${msg}\n`).join(''));
    const lines = String(await downloadBy(page, button(page, 'JSON Lines')))
      .trimEnd()
      .split('\n');
    expect(lines).toHaveLength(1200);
    expect(JSON.parse(lines[1]!)).toMatchObject({ line: orders[1]!.msg, labels: { host: 'web-1' } });
    const rows = String(await downloadBy(page, button(page, 'CSV'))).split('\r\n');
    expect([rows.length, rows[0], rows[2]]).toEqual([
      1202,
      '\ufefftime,level,source,status,line',
      `2026-01-31T12:00:01.000000000Z,info,web-1,201,${orders[1]!.msg}`,
    ]);
  });

  test('SQL gives a table and a chart, and says when there are more rows', async () => {
    const page = await open(explore('tab=sql'));
    const run = async (statement: string): Promise<void> => {
      await page.getByRole('textbox', { name: 'Statement' }).fill(statement);
      await page.keyboard.press('Control+Enter');
    };
    await run(
      `SELECT date_trunc('minute', time) AS minute, attributes->>'host' AS host, count(*) AS n FROM orders GROUP BY ALL`,
    );
    await expectTotal(page, '60 rows');
    expect((await page.locator('.chart .legend > *').allTextContents()).sort()).toEqual(['web-0', 'web-1', 'web-2']);
    await screenshot(page, 'sql');
    await run(`SELECT 9007199254740993 AS a, 1.50 AS a, NULL AS "2", '"},<b>' AS "1", [seq] FROM orders`);
    await expectTotal(page, 'The first 1,000 rows');
    expect(await page.locator('tbody tr:first-child td').allTextContents()).toEqual([
      '9007199254740993',
      '1.50',
      'NULL',
      '"},<b>',
      expect.stringMatching(/^\[\d+\]$/),
    ]);
    expect(
      String(await downloadBy(page, button(page, 'CSV')))
        .trimEnd()
        .split('\n'),
    ).toHaveLength(1201);
    await run('DROP TABLE orders');
    await page.getByRole('alert').filter({ hasText: 'SQL_NOT_ALLOWED' }).waitFor();
  });

  test('is dark when the system is, remembers a choice, and fits a phone', async () => {
    const page = await open(explore(ofOrders), {
      colorScheme: 'dark',
      viewport: phone,
      hasTouch: true,
      isMobile: true,
    });
    const background = () => page.evaluate(() => getComputedStyle(document.body).backgroundColor);
    await expectTotal(page, '1,200 records');
    expect(await background()).toBe('rgb(14, 17, 22)');
    expect(
      await page.evaluate(() => Math.max(document.body.scrollWidth, document.querySelector('main')!.scrollWidth)),
    ).toBe(phone.width);
    await screenshot(page, 'explore-phone-dark');
    await button(page, 'Labels and fields').tap();
    await button(page.getByRole('dialog'), 'web-2 400').tap();
    await expectTotal(page, '400 records');
    await button(page, 'Light theme').tap();
    await page.reload();
    await rowsOf(page).first().tap();
    expect(await page.locator('.whole-line').textContent()).toBe(openedOf(1199));
    await button(page, 'Raw').tap();
    await expect.poll(() => page.locator('.whole-line').textContent()).toBe(orders[1199]!.msg);
    expect(await background()).toBe('rgb(246, 247, 249)');
  });

  test('the live tail has every line once, through a pause and a killed node', async () => {
    const lines: string[] = [];
    const append = async (count: number): Promise<void> => {
      const fresh = Array.from({ length: count }, (_, at) => `line ${lines.length + at}`);
      await node.call('/v1/topics/live/records', [...fresh, 'other'].join('\n'));
      lines.unshift(...fresh.reverse());
    };
    const expectAll = () => expect.poll(() => linesOf(page)).toEqual(lines);
    await append(2);
    const page = await open(explore('topic=live&q=line'));
    await button(page, 'Live').click();
    await append(2);
    await expectAll();

    await button(page, 'Pause').click();
    await page.getByText('Paused').waitFor();
    await append(3);
    // A second page has them by now.
    const other = await open(explore('topic=live&q=line'));
    await expectTotal(other, '7 records');
    expect(await loadedOf(page)).toBe(4);
    await button(page, 'Resume').click();
    await expectAll();

    await node.kill();
    await page.getByText('Reconnecting').waitFor();
    await page.getByText('No connection').waitFor();
    await screenshot(page, 'explore-node-down');
    await searchFor(other, '"line 3"');
    await other.getByRole('alert').filter({ hasText: 'does not answer' }).waitFor();
    await node.start();
    await append(3);
    await expectAll();
    await expect.poll(() => linesOf(other)).toEqual(['line 3']);
    await page.getByRole('alert').waitFor({ state: 'detached' });

    // New rows do not move those that are being read.
    await append(100);
    await expect.poll(() => loadedOf(page)).toBe(110);
    await page.locator('.hits').evaluate((list) => (list.scrollTop = 240));
    const row = rowsOf(page).filter({ hasText: 'line 95' });
    const before = await row.boundingBox();
    await append(60);
    await expect.poll(() => loadedOf(page)).toBe(170);
    expect(await row.boundingBox()).toEqual(before);
  });
});
