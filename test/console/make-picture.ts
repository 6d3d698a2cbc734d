/** Makes docs/images/console.png: Explore on a new node with the logs of `logboom demo`. Build first. */
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { freeDevPorts } from '../integration/support/free-ports.js';
import { LaunchedProcess, logboomCommand, logboomScript } from '../support/processes/launcher.js';
import { launchBrowser, newPage } from './browser.js';
import { rowsOf } from './explore-page.js';

const root = path.resolve(import.meta.dirname, '../..');
const port = await freeDevPorts();
const directory = mkdtempSync(path.join(tmpdir(), 'logboom-picture-'));
const browser = await launchBrowser();
const node = new LaunchedProcess(logboomCommand(['dev', `--port=${port}`, `--data-dir=${directory}`]));
try {
  await node.untilReady(`http://127.0.0.1:${port + 1}/readyz`);
  await promisify(execFile)(process.execPath, [logboomScript, 'demo', '--no-follow', '--address', `127.0.0.1:${port}`]);
  const page = await newPage(browser, { viewport: { width: 1440, height: 760 } });
  await page.goto(`http://127.0.0.1:${port + 3}/#/explore?topic=demo_shop&q=level>=info&column=duration_ms`);
  await page.getByRole('img', { name: 'Records by level' }).waitFor();
  await rowsOf(page).filter({ hasText: 'order placed' }).first().click();
  await page.locator('.whole-line').waitFor();
  await page.waitForFunction(() => document.querySelector('.side .spinner') === null);
  await page.screenshot({ path: path.join(root, 'docs/images/console.png'), caret: 'initial' });
} finally {
  await browser.close();
  await node.stop();
  rmSync(directory, { recursive: true, force: true });
}
