import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { digestOf } from '../../src/server/auth/token-table.js';
import { screenshot } from './browser.js';
import { button } from './explore-page.js';
import { useBrowser, useNode } from './support.js';

function writeTokens(directory: string, names: readonly string[]): string {
  const file = path.join(directory, 'tokens.json');
  const rights = { grants: [{ streams: '*', rights: ['read'] }], cluster: ['admin'] };
  const tokens = names.map((name) => ({ name, sha256: digestOf(name).toString('hex'), ...rights }));
  writeFileSync(file, JSON.stringify({ version: 1, tokens }));
  return file;
}

const open = useBrowser();
const node = useNode((directory) => ({ security: { tokensFile: writeTokens(directory, ['ops', 'ci', 'old']) } }));

async function owner(...args: string[]): Promise<string> {
  const command = [path.resolve(import.meta.dirname, '../../bin/logboom.cjs'), 'owner', ...args];
  const env = { LOGBOOM_ADDRESS: `127.0.0.1:${node.port}`, LOGBOOM_TOKEN: 'ops' };
  return (await promisify(execFile)(process.execPath, command, { env })).stdout;
}

test('a click or a command gives what an owner has left to another', async () => {
  const views = ['A', 'B', 'C'].map((name) => ({ kind: 'dashboard', name, panels: [{ title: 'All' }] }));
  await node.call('/v1/views', { views }, 'old');
  writeTokens(node.directory, ['ops', 'ci']);
  await expect.poll(() => owner('list')).toMatch(/A +dashboard +old +yes/);

  const page = await open(`${node.url}/#/cluster`);
  await page.getByLabel('Token').fill('ops');
  await page.keyboard.press('Enter');
  await button(page, 'Take over').first().click();
  await expect.poll(() => button(page, 'Take over').count()).toBe(2);
  await page.getByLabel('New owner').fill('typo');
  await button(page, 'Give').first().click();
  await page.getByText('new owner is unknown').waitFor();
  await screenshot(page, 'owners');
  await page.getByLabel('New owner').fill('ci');
  await button(page, 'Give').first().click();
  await expect.poll(() => button(page, 'Give').count()).toBe(1);

  expect(JSON.parse(await owner('change', 'old', 'ci', '-o', 'json'))).toMatchObject({ name: 'C', owner: 'ci' });
  await expect(owner('change', 'old')).rejects.toThrow('owns nothing');
  expect(await owner('list', '--all')).toMatch(/A +dashboard +ops +no\nB +dashboard +ci +no\nC +dashboard +ci +no/);
});
