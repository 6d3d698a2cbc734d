import { expect, test } from 'vitest';
import { freeDevPorts } from '../integration/support/free-ports.js';
import { TestProvider } from '../services/access/sign-in/provider.js';
import {
  addRoleAndRecords,
  administer,
  consoleUrlAt,
  login,
  startSignInNode,
} from '../services/access/sign-in/support.js';
import { screenshot } from './browser.js';
import { button, linesOf } from './explore-page.js';
import { useBrowser } from './support.js';

const open = useBrowser();

test('a person signs in, stays signed in, signs the command line in, and signs out', async () => {
  const port = await freeDevPorts();
  const url = consoleUrlAt(port);
  const provider = await TestProvider.start([url]);
  const node = await startSignInNode(port, [...provider.flags, '--oidc-token-lifetime-ms=12s']);
  await addRoleAndRecords(node);
  // A node's first search starts its workers, which can outlast such a short token on a busy machine.
  await administer(node, 'query line');
  const view = `${url}/#/explore?q=line&live=on`;
  const page = await open(view);
  let tails = 0;
  page.on('request', (request) => (tails += Number(request.postData()?.includes('follow=true') ?? false)));

  provider.groups.set('dev', ['sales']);
  await button(page, 'Continue with single sign-on').click();
  await button(page, 'Allow').click();
  await page.getByText('none of your groups (sales) has a role').waitFor();
  await screenshot(page, 'sign-in-refused');
  provider.groups.set('dev', ['developers']);
  await button(page, 'Continue with single sign-on').click();
  // With prompt=consent, the provider asks each time.
  await button(page, 'Allow').click();
  await expect.poll(() => linesOf(page)).toEqual(['line of web']);
  expect(page.url()).toBe(view);
  const readable = await page.evaluate(() => [document.cookie, JSON.stringify([localStorage, sessionStorage])]);
  expect(readable.join()).not.toMatch(/logboom[-_]/);

  const other = await page.context().newPage();
  const { text } = await login(url, {}, async (link) => {
    await other.goto(link);
    await button(other, 'Allow').click();
    await button(other, 'Continue').waitFor();
    await screenshot(other, 'sign-in-command');
    await button(other, 'Continue').click();
    await other.getByText('return to the terminal').waitFor();
    return '';
  });
  expect(text).toContain('as dev@example.com');
  await other.goto(`${url}/#/explore?q=line`);
  await expect.poll(() => linesOf(other)).toEqual(['line of web']);

  // The first tail ends with its token.
  await expect.poll(() => tails).toBeGreaterThan(1);
  await administer(node, 'append web', 'later line\n');
  await expect.poll(() => linesOf(page)).toEqual(['later line', 'line of web']);
  await screenshot(page, 'signed-in');

  await button(other, 'Sign out').click();
  await page.getByLabel('Token').fill('ops-secret');
  await page.keyboard.press('Enter');
  await expect.poll(() => linesOf(page)).toContain('line of billing');
  expect((await page.context().cookies()).filter(({ name }) => name.startsWith('logboom'))).toEqual([]);
});
