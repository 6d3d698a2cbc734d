import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { screenshot } from './browser.js';
import { button, downloadBy, linesOf, rowsOf, searchFor } from './explore-page.js';
import { useBrowser, useNode } from './support.js';

const open = useBrowser();

describe('an open node', () => {
  const node = useNode();

  test('records stay text, whatever they hold', async () => {
    const markup = '<img src=x onerror=alert(1)><script>alert(2)</script>';
    const long = `${'x'.repeat(1_000_000)}end`;
    const lines = [
      markup,
      '\x1b[31mred\x1b[2J\x1b]0;title\x07\0',
      'invoice\u202efdp.exe',
      'שלום 1 2',
      `z${'\u0301'.repeat(300)}`,
      '{"__proto__":"a","constructor":"<b>"}',
      long,
    ];
    const body = Buffer.concat([Buffer.from(`${lines.join('\n')}\nnot UTF-8: `), Buffer.from([0xff, 0x0a])]);
    const label = encodeURIComponent(`service=${markup}"}\u202e`);
    expect(await node.call(`/v1/topics/odd/records?label=${label}`, new Uint8Array(body))).toMatchObject({
      accepted: 8,
    });

    const page = await open(`${node.url}/#/explore?topic=odd&order=oldest`);
    await expect
      .poll(() => linesOf(page))
      .toEqual([
        markup,
        String.raw`red\x1b[2J\x1b]0;title\x07\x00`,
        String.raw`invoice\u202efdp.exe`,
        ...lines.slice(3, 6),
        `${'x'.repeat(400)}…`,
        'not UTF-8: \ufffd',
      ]);
    // The value goes into a query, too.
    await button(page, String.raw`${markup}"}\u202e 8`).click();
    await page.locator('.chip').waitFor();
    await rowsOf(page).nth(5).click();
    expect(await page.locator('.values dt').allTextContents()).toEqual([
      'topic',
      'service',
      '__proto__',
      'constructor',
    ]);
    await screenshot(page, 'explore-odd-text');
    await rowsOf(page).nth(6).click();
    await button(page, 'Show all 1,000,003 characters').click();
    await expect.poll(async () => (await page.locator('.whole-line').textContent()) === long).toBe(true);
    await rowsOf(page).first().click();
    await button(page, 'Show context').click();
    await expect.poll(() => page.locator('.context .line').count()).toBe(8);
    expect(await page.locator('main :is(img, script, b)').count()).toBe(0);
    await page.keyboard.press('Escape');
    await button(page, 'Download').click();
    expect((await downloadBy(page, button(page, 'Text'))).equals(body)).toBe(true);
  });

  test('the page loads only from the node, and its policy refuses markup from strings', async () => {
    const page = await open(node.url);
    await page.getByRole('search').waitFor();
    const loaded = await page.evaluate(() =>
      performance.getEntriesByType('resource').map(({ name }) => new URL(name).origin),
    );
    expect(new Set(loaded)).toEqual(new Set([node.url]));
    // Not a page of `open`, which fails on the refusal.
    const bare = await page.context().newPage();
    const policy = (await bare.goto(node.url))?.headers()['content-security-policy'];
    expect(policy).toMatch(/^default-src 'none'; script-src 'self'; style-src 'self';.*frame-ancestors 'none'/);
    await expect(bare.evaluate(() => (document.body.innerHTML = '<b>a</b>'))).rejects.toThrow('TrustedHTML');
    for (const name of ['..%2F..%2Fcli%2Fmain.js', 'missing.js'])
      expect((await fetch(`${node.url}/assets/${name}`)).status).toBe(404);
  });

  test('a page of another site can neither write nor read, but may link to the console', async () => {
    await node.call('/v1/topics/private/records', 'secret');
    const records = `${node.url}/v1/topics/private/records`;
    const html = `<form method="post" enctype="text/plain" action="${records}"><input name="a"><button>post</button></form>
      <form action="${records}"><button>get</button></form><a href="${node.url}/#/explore?topic=private">console</a>`;
    const site = createServer((_, response) => response.setHeader('content-type', 'text/html').end(html)).listen(
      0,
      '127.0.0.1',
    );
    onTestFinished(() => void site.close());
    await once(site, 'listening');
    const address = `http://other.test:${(site.address() as AddressInfo).port}`;
    const page = await open(address);

    const outcomes = await page.evaluate(async (url) => {
      await fetch(url, { method: 'POST', body: 'planted', mode: 'no-cors' }).catch(() => undefined);
      const socket = new WebSocket(`ws://${new URL(url).host}/loki/api/v1/tail?query={}`);
      const opened = await new Promise((resolve) => (socket.onopen = socket.onerror = ({ type }) => resolve(type)));
      return [
        opened,
        await fetch(url).then(
          (response) => response.text(),
          () => 'refused',
        ),
      ];
    }, records);
    expect(outcomes).toEqual(['error', 'refused']);
    for (const method of ['post', 'get']) {
      await button(page, method).click();
      await page.getByText('PERMISSION_DENIED').waitFor();
      await page.goto(address);
    }
    await page.getByRole('link').click();
    await expect.poll(() => linesOf(page).catch(() => [])).toEqual(['secret']);
  });

  test('a page whose name now points at the node can neither write nor read', async () => {
    const page = await open(node.url.replace('127.0.0.1', 'rebound.test'));
    await page.getByText('does not answer to the name rebound.test').waitFor();
    const statuses = await page.evaluate(() =>
      Promise.all(
        [{}, { method: 'POST', body: 'planted' }].map(
          async (init) => (await fetch('/v1/topics/private/records', init)).status,
        ),
      ),
    );
    expect(statuses).toEqual([403, 403]);
  });
});

describe('a node with tokens', () => {
  const tokenOf = (name: string, streams: string, rights: string[]) => ({
    name,
    sha256: createHash('sha256').update(`${name}-secret`).digest('hex'),
    grants: [{ streams, rights }],
  });
  const node = useNode((directory) => {
    const tokensFile = path.join(directory, 'tokens.yaml');
    const tokens = [tokenOf('ops', '*', ['append', 'read', 'admin']), tokenOf('web', 'web', ['read'])];
    writeFileSync(tokensFile, JSON.stringify({ version: 1, tokens }));
    return { security: { tokensFile } };
  });

  test('asks for a token, and shows only what it may see', async () => {
    for (const topic of ['web', 'billing'])
      await node.call(`/v1/topics/${topic}/records`, `line of ${topic}`, 'ops-secret');
    const page = await open(`${node.url}/#/explore?q=line`);
    const signIn = async (token: string): Promise<void> => {
      await page.getByLabel('Token').fill(token);
      await page.keyboard.press('Enter');
    };
    await signIn('wrong');
    await page.getByRole('alert').waitFor();
    await screenshot(page, 'sign-in');
    await signIn('ops-secret');
    await expect.poll(() => linesOf(page)).toEqual(['line of billing', 'line of web']);
    await searchFor(page, 'of');
    const kept = (): Promise<string[]> => page.evaluate(() => Object.keys(sessionStorage));
    expect(await kept()).toContain('logboom.history');
    await button(page, 'Sign out').click();
    expect(await kept()).toEqual([]);
    await signIn(' web-secret ');
    await expect.poll(() => linesOf(page)).toEqual(['line of web']);

    await page.reload();
    await expect
      .poll(() => page.getByLabel('Topic', { exact: true }).locator('option').allTextContents())
      .toEqual(['All topics', 'web']);
    await searchFor(page, '{topic="billing"}');
    await page.getByText('No records match').waitFor();
    await page.goto(`${node.url}/#/explore?topic=billing`);
    await page.getByRole('alert').filter({ hasText: 'token web does not have the read right' }).waitFor();
    expect(await page.context().cookies()).toEqual([]);
    expect(await page.evaluate(() => localStorage.length)).toBe(0);
  });
});
