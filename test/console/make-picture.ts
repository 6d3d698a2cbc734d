/** Makes docs/images/console.png: Explore on a new node with the logs of `logboom demo`. Build first. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { freeDevPorts } from '../integration/support/free-ports.js';
import { eventually } from '../support/patience.js';
import { launchBrowser, newPage } from './browser.js';

const root = path.resolve(import.meta.dirname, '../..');
const launcher = path.join(root, 'bin/logboom.cjs');
const port = await freeDevPorts();
const directory = mkdtempSync(path.join(tmpdir(), 'logboom-picture-'));
const browser = await launchBrowser();
const node = spawn(process.execPath, [launcher, 'dev', '--port', `${port}`, '--data-dir', directory], {
  stdio: 'ignore',
});
const exited = once(node, 'exit');
try {
  await eventually(() => fetch(`http://127.0.0.1:${port + 3}/`));
  await promisify(execFile)(process.execPath, [launcher, 'demo', '--no-follow', '--address', `127.0.0.1:${port}`]);
  const page = await newPage(browser, { viewport: { width: 1280, height: 680 } });
  await page.goto(`http://127.0.0.1:${port + 3}/#/explore?topic=demo_shop&q=level>=info&column=duration_ms`);
  await page.getByRole('img', { name: 'Records by level' }).waitFor();
  await page.waitForFunction(() => document.querySelector('.side .spinner') === null);
  await page.screenshot({ path: path.join(root, 'docs/images/console.png'), caret: 'initial' });
} finally {
  await browser.close();
  node.kill();
  await exited;
  rmSync(directory, { recursive: true, force: true });
}
