/** Headless Chromium. It is the one that CHROMIUM names, or else the first on PATH. */
import { existsSync, mkdirSync } from 'node:fs';
import path from 'node:path';
import { chromium, type Browser, type BrowserContextOptions, type Page } from 'playwright-core';
import { patienceMs } from '../support/patience.js';

export const laptop = { width: 1366, height: 800 };
export const phone = { width: 390, height: 800 };

export const noChromium = 'there is no Chromium on PATH: install it, or set CHROMIUM to its path';

export function findChromium(): string | undefined {
  const names = ['chromium', 'chromium-browser', 'google-chrome'];
  const onPath = (process.env['PATH'] ?? '')
    .split(path.delimiter)
    .flatMap((directory) => names.map((name) => path.join(directory, name)));
  return process.env['CHROMIUM'] ?? onPath.find((file) => existsSync(file));
}

export function launchBrowser(): Promise<Browser> {
  // Only names under .test resolve, and to loopback: the browser reaches nothing but the servers of the tests.
  const rules = 'MAP *.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1';
  const args = ['--disable-gpu', '--disable-quic', '--no-proxy-server', `--host-resolver-rules=${rules}`];
  const executablePath = findChromium();
  if (executablePath === undefined) throw new Error(noChromium);
  return chromium.launch({ executablePath, args });
}

/** With storage of its own. Close its context. */
export async function newPage(browser: Browser, options: BrowserContextOptions = {}): Promise<Page> {
  const context = await browser.newContext({ viewport: laptop, locale: 'en-US', timezoneId: 'UTC', ...options });
  context.setDefaultTimeout(patienceMs);
  return context.newPage();
}

/** Into artifacts/console, to be looked at. */
export async function screenshot(page: Page, name: string): Promise<void> {
  const directory = path.resolve(import.meta.dirname, '../../artifacts/console');
  mkdirSync(directory, { recursive: true });
  // To hide the caret, Playwright would add a style that the Content-Security-Policy refuses.
  await page.screenshot({ path: path.join(directory, `${name.replace(/\W+/g, '-')}.png`), caret: 'initial' });
}
