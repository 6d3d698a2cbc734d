/** What the tests of Explore do with a page. */
import { readFileSync } from 'node:fs';
import type { Locator, Page } from 'playwright-core';
import { expect } from 'vitest';

export const rowsOf = (page: Page): Locator => page.getByRole('listbox', { name: 'Records' }).getByRole('option');

export const linesOf = (page: Page): Promise<string[]> => page.locator('.hits .line').allTextContents();

export const button = (within: Page | Locator, name: string): Locator =>
  within.getByRole('button', { name, exact: true });

/** How many records the list holds, of which only some are in the document. */
export async function loadedOf(page: Page): Promise<number> {
  return page.evaluate(() => Number(document.querySelector('.hit')?.getAttribute('aria-setsize') ?? 0));
}

export async function expectTotal(page: Page, total: string): Promise<void> {
  await expect.poll(() => page.locator('.total').allTextContents()).toEqual([total]);
}

export async function searchFor(page: Page, text: string): Promise<void> {
  await page.getByRole('textbox', { name: 'Search' }).fill(text);
  await page.keyboard.press('Enter');
}

export async function downloadBy(page: Page, trigger: Locator): Promise<Buffer> {
  const [download] = await Promise.all([page.waitForEvent('download'), trigger.click()]);
  return readFileSync(await download.path());
}
