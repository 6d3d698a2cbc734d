import { expect, test } from 'vitest';
import { isSoak } from '../support/rounds.js';
import { linesOf, loadedOf, rowsOf } from './explore-page.js';
import { useBrowser, useNode } from './support.js';

const node = useNode();
const open = useBrowser();

const count = 100_000;
const lineOf = (n: number): string => `GET /orders/${n} 200`;

test.runIf(isSoak)('with 100,000 rows loaded the document stays small, and every place has its rows', async () => {
  await node.call('/v1/topics/many/records', Array.from({ length: count }, (_, n) => lineOf(n)).join('\n'));
  const page = await open(`${node.url}/#/explore?topic=many&order=oldest`);
  const list = page.locator('.hits');
  await expect
    .poll(async () => {
      await list.evaluate((element) => (element.scrollTop = element.scrollHeight));
      return loadedOf(page);
    })
    .toBe(count);

  for (const n of [0, 499, 500, 54_321, count - 1]) {
    await list.evaluate(
      (element, row) => (element.scrollTop = (row * element.firstElementChild!.clientHeight) / 100_000),
      n,
    );
    await expect.poll(() => linesOf(page)).toContain(lineOf(n));
    // In one call: the list may still render the last scroll between two.
    const { first, lines } = await rowsOf(page).evaluateAll((rows) => ({
      first: Number(rows[0]!.getAttribute('aria-posinset')) - 1,
      lines: rows.map((row) => row.querySelector('.line')!.textContent),
    }));
    expect(lines).toEqual(lines.map((_, at) => lineOf(first + at)));
    expect(await page.locator('*').count()).toBeLessThan(1500);
  }
  await rowsOf(page).last().click();
  expect(await page.locator('.whole-line').textContent()).toBe(lineOf(count - 1));
});
