/** The search language, and the tools around it, on services that write the same fields in different ways. */
import type { Locator, Page } from 'playwright-core';
import { beforeAll, expect, test } from 'vitest';
import { isSoak } from '../support/rounds.js';
import { phone, screenshot } from './browser.js';
import { button, expectTotal, linesOf, loadedOf, rowsOf, searchFor } from './explore-page.js';
import { useBrowser, useNode } from './support.js';

const node = useNode(() => ({
  api: { enabled: true, traceUrl: 'https://traces.test/t/{trace_id}' },
}));
const open = useBrowser();

const markup = `<img src=x onerror=alert('1')> "*`;
const startMs = Date.parse('2026-01-31T12:00:00Z');
const explore = (parameters = ''): string =>
  `${node.url}/#/explore?from=2026-01-31T12:00:00Z&to=2026-01-31T12:01:00Z&${parameters}`;
const boxOf = (page: Page): Locator => page.getByRole('textbox', { name: 'Search' });
const offersOf = (page: Page): Promise<string[]> => page.locator('#completions .text').allTextContents();

async function press(page: Page, ...keys: string[]): Promise<void> {
  for (const key of keys) await page.keyboard.press(key);
}

/** Each service writes a line a second, for a minute. Every tenth request fails. */
beforeAll(async () => {
  const append = (topic: string, service: string, lineOf: (n: number, status: number, level: string) => string) =>
    node.call(
      `/v1/topics/${topic}/records?message_field=msg&time_field=ts&label=service=${service}`,
      Array.from({ length: 60 }, (_, n) => ({
        ts: new Date(startMs + n * 1000).toISOString(),
        msg: n % 10 === 0 ? lineOf(n, 502, 'error') : lineOf(n, 200, 'info'),
      })),
    );
  await append('shop', 'checkout', (n, status, level) =>
    JSON.stringify({ level, status, user: { name: n === 50 ? markup : 'ann' }, traceId: `t/${100 + n}` }),
  );
  await append(
    'pay-eu',
    'payments',
    (n, status, level) => `level=${level} status=${status} took=${n}ms trace_id=t/${100 + n}`,
  );
  await append('stock', 'inventory', (n) => `[t/${100 + n}] ${n === 7 ? 'deadlock' : 'reserved'}`);
});

test('fields are found in every format, a mistake is pointed at, and an empty result names its cause', async () => {
  const page = await open(explore());
  await searchFor(page, 'status>=500 OR deadlock');
  await expectTotal(page, '13 records');
  const shown = await page.locator('.query-line code').textContent();
  expect((await node.call<{ hits: [] }>(`/v1/query?query=${encodeURIComponent(shown!)}`)).hits).toHaveLength(13);

  await searchFor(page, '😀 <b> (status:502 OR deadlock');
  await expect.poll(() => page.locator('.pointer mark').allTextContents()).toEqual(['(']);
  expect(await page.locator('main b').count()).toBe(0);
  await screenshot(page, 'search-mistake');
  await button(page, 'Search for it as text').click();
  await page.getByText('No records match').waitFor();

  await searchFor(page, 'level:error service:Payments');
  await expect.poll(() => page.locator('.pointer mark').allTextContents()).toEqual(['service:Payments']);
  await screenshot(page, 'search-empty');
  await page.goto(explore('q=deadlock&where=service=gone'));
  await page.getByText('The filter service = gone removes the last hits.').waitFor();
  await button(page, 'Remove that filter').click();
  await expectTotal(page, '1 record');
  await page.goto(`${node.url}/#/explore?q=deadlock`);
  await button(page, 'Go to 2026-01-31 12:00:07').click();
  await expectTotal(page, '1 record');
});

test('completion and the history work by the keyboard alone', async () => {
  const page = await open(explore());
  await expectTotal(page, '180 records');
  await press(page, '/');
  await page.keyboard.type('502 user.n');
  await expect.poll(() => offersOf(page)).toEqual(['user_name']);
  await press(page, 'ArrowDown', 'Tab');
  await expect.poll(() => offersOf(page)).toEqual(['ann', markup]);
  await press(page, 'ArrowUp', 'Enter', 'Enter');
  await expectTotal(page, '1 record');
  const searched = await boxOf(page).inputValue();

  await page.goto(explore());
  await page.reload();
  await expectTotal(page, '180 records');
  await press(page, '/', 'ArrowDown');
  await expect.poll(() => offersOf(page)).toEqual([searched]);
  await press(page, 'ArrowDown', 'Enter');
  await expectTotal(page, '1 record');
  await button(page, 'History').press('Enter');
  await button(page, searched).waitFor();
  await press(page, 'Tab', 'Enter');
  await page.getByText('The searches that you make').waitFor();
});

test('a field becomes a column, top values and a graph, and a trace id leads to its lines', async () => {
  const page = await open(explore('q=level:error&column=user.name'));
  await rowsOf(page).filter({ hasText: 'took=50ms' }).click();
  const record = page.getByRole('complementary', { name: 'Record' });
  await button(record, 'Column for took').press('Enter');
  await expect
    .poll(async () => (await page.locator('.hits .cell').allTextContents()).slice(0, 4))
    .toEqual([markup, '', '', '50ms']);
  expect(await page.getByRole('link', { name: 'trace viewer' }).getAttribute('href')).toBe(
    'https://traces.test/t/t%2F150',
  );

  await button(record, 'Graph of took').press('Enter');
  const plot = page.getByRole('img', { name: 'took over time' }).locator('.u-over');
  const { width } = (await plot.boundingBox())!;
  await plot.hover({ position: { x: (width * 40) / 59.5, y: 20 } });
  await expect
    .poll(() => page.locator('.chart-tooltip').textContent())
    .toBe('2026-01-31 12:00:40.000mean40 ms95th percentile40 msmax40 ms');

  await screenshot(page, 'search-graph');
  await button(page, 'user.name').press('Enter');
  await press(page, 'Tab', 'Enter');
  await expect.poll(() => page.locator('.top-values li').allTextContents()).toEqual(['ann583.3%', `${markup}116.7%`]);
  expect(await page.locator('main img').count()).toBe(0);
  await press(page, 'Tab', 'Tab', 'Tab', 'Enter');
  await expectTotal(page, '1 record');

  await rowsOf(page).click();
  await page.getByRole('link', { name: 'All lines of this trace' }).click();
  await expect
    .poll(() => page.locator('.hits .source').allTextContents())
    .toEqual(['payments', 'checkout', 'inventory']);
});

test
  .runIf(isSoak)
  .each([
    'q=level:error&where=service!=payments&column=user_name',
    'q=deadlock OR status>=500 -topic:shop',
    'q=t/10 (topic:stock OR level:error)',
    `topic=shop&where=field.user_name=${encodeURIComponent(markup)}`,
    `q=${encodeURIComponent('{} | logfmt | took < 3ms # why')}`,
  ])('SQL that begins from %s has its rows', async (parameters) => {
  const page = await open(explore(parameters));
  await rowsOf(page).first().waitFor();
  const lines = await linesOf(page);
  await page.getByRole('link', { name: 'SQL' }).click();
  await button(page, 'Begin from the search').click();
  await expect.poll(() => page.locator('tbody td:last-child').allTextContents()).toEqual(lines);
});

test.runIf(isSoak)(
  'wrapped rows are whole, and stay in place when rows above them are measured or arrive',
  async () => {
    const append = (from: number, count: number) =>
      node.call(
        '/v1/topics/long/records',
        Array.from({ length: count }, (_, at) => `${'word '.repeat(((from + at) % 7) * 30)}row ${from + at}.`).join(
          '\n',
        ),
      );
    await append(0, 300);
    const page = await open(`${node.url}/#/explore?topic=long&live=on`);
    await expect.poll(() => loadedOf(page)).toBe(300);
    await press(page, 'w', 'j', 'End');
    const bottomOf = (n: number): Promise<number> =>
      rowsOf(page)
        .filter({ hasText: `row ${n}.` })
        .evaluate((row) => Math.round(row.getBoundingClientRect().bottom));
    await expect.poll(() => bottomOf(0)).toBe(page.viewportSize()!.height);

    const [before, first] = [await bottomOf(6), (await linesOf(page))[0]];
    await page.locator('.hits').evaluate((list) => (list.scrollTop -= 300));
    await expect.poll(async () => (await linesOf(page))[0]).not.toBe(first);
    await append(300, 20);
    await expect.poll(() => loadedOf(page)).toBe(320);
    expect(await bottomOf(6)).toBe(before + 300);
  },
);

test.runIf(isSoak)('on a phone, a row shows its source, its columns and the end of its line', async () => {
  const page = await open(explore('topic=shop&column=status'), { viewport: phone, isMobile: true, hasTouch: true });
  const row = rowsOf(page).first();
  expect(await row.innerText()).toMatch(/checkout\s+200\s.*t\/159/);
  expect(
    await row
      .locator('.line')
      .evaluate((line) => [line.scrollWidth - line.clientWidth, line.scrollHeight - line.clientHeight]),
  ).toEqual([0, 0]);
});

test('a pasted piece that is read as syntax gets a link to the text, and colour codes are left out', async () => {
  const lines = ['jvm \u001b[1m-Xmx2g\u001b[0m set', 'jvm set'].map((msg) => ({
    ts: new Date(startMs).toISOString(),
    msg,
  }));
  await node.call('/v1/topics/jvm/records?message_field=msg&time_field=ts', lines);
  const page = await open(explore());
  await searchFor(page, 'jvm -Xmx2g set');
  await expect.poll(() => linesOf(page)).toEqual(['jvm set']);
  const link = page.locator('.notice', { hasText: '-Xmx2g is read as an exclusion' }).getByRole('link');
  await link.waitFor();
  await screenshot(page, 'explore-other-meaning');
  await link.click();
  await expect.poll(() => linesOf(page)).toEqual(['jvm -Xmx2g set']);
  expect(await page.locator('.notice').count()).toBe(0);
});
