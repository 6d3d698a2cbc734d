/** A real node and a browser for the tests of a file. Call `useNode` and `useBrowser` at the top of the file or of a `describe`. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { Browser, BrowserContextOptions, Page } from 'playwright-core';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished } from 'vitest';
import { freeDevPorts } from '../integration/support/free-ports.js';
import { launcher, ServerProcess, type Settings } from '../integration/support/server-process.js';
import { findChromium, launchBrowser, newPage, noChromium, screenshot } from './browser.js';

export class ConsoleNode {
  readonly directory = mkdtempSync(path.join(tmpdir(), 'logboom-console-'));
  /** Of gRPC. */
  port = 0;
  #process: ServerProcess | undefined;
  #settings: Settings = {};

  /** Of the console and the HTTP API, without a slash at its end. */
  get url(): string {
    return `http://127.0.0.1:${this.port + 3}`;
  }

  /** Also after `kill`, with the same data, ports and settings. */
  async start(settings = this.#settings): Promise<void> {
    this.#settings = settings;
    this.port ||= await freeDevPorts();
    const file = path.join(this.directory, 'server.json');
    const base = { port: this.port, dataDir: path.join(this.directory, 'data'), partitions: 2, api: { enabled: true } };
    writeFileSync(file, JSON.stringify({ ...base, disk: { lowWaterMarkBytes: 0 }, ...settings }));
    this.#process = new ServerProcess([launcher, 'server'], file);
    await this.#process.started();
  }

  async kill(): Promise<void> {
    await this.#process?.kill();
  }

  /** Calls the HTTP API, by POST if there is a body, and expects success. An object is sent as JSON. */
  async call<Answer = unknown>(
    route: string,
    body?: string | Uint8Array<ArrayBuffer> | object,
    token?: string,
  ): Promise<Answer> {
    const isRaw = typeof body === 'string' || body instanceof Uint8Array;
    const response = await fetch(this.url + route, {
      headers: token === undefined ? {} : { authorization: `Bearer ${token}` },
      ...(body === undefined ? {} : { method: 'POST', body: isRaw ? (body as string) : JSON.stringify(body) }),
    });
    const text = await response.text();
    expect(response.ok, `${route}: ${text}`).toBe(true);
    return JSON.parse(text) as Answer;
  }
}

/** @param settingsIn may write files, such as one of tokens, into the node's directory */
export function useNode(settingsIn: (directory: string) => Settings = () => ({})): ConsoleNode {
  const node = new ConsoleNode();
  beforeAll(() => node.start(settingsIn(node.directory)));
  afterAll(async () => {
    await node.kill();
    rmSync(node.directory, { recursive: true, force: true });
  });
  return node;
}

type Open = (url: string, options?: BrowserContextOptions) => Promise<Page>;

/**
 * Answers a function that opens a page for one test. The test fails if a script of the page throws, if the page breaks its
 * Content-Security-Policy, or if it opens an alert. A failed test leaves a screenshot in artifacts/console.
 */
export function useBrowser(): Open {
  let browser: Browser;
  if (findChromium() === undefined && process.env['LOGBOOM_CI_CHROMIUM'] !== 'required') {
    beforeEach(({ skip }) => skip(noChromium));
  } else {
    beforeAll(async () => void (browser = await launchBrowser()));
    afterAll(() => browser.close());
  }
  return async (url, options) => {
    const page = await newPage(browser, options);
    const problems: string[] = [];
    page.on('pageerror', (error) => problems.push(String(error.stack)));
    page.on('dialog', (dialog) => {
      problems.push(`${dialog.type()}: ${dialog.message()}`);
      void dialog.dismiss();
    });
    page.on('console', (message) => {
      // Refused and lost requests are a part of many tests.
      const isNetwork = /^Failed to load resource|blocked by CORS|^WebSocket connection/.test(message.text());
      if (message.type() === 'error' && !isNetwork) problems.push(message.text());
    });
    onTestFinished(async ({ task }) => {
      if (task.result?.state === 'fail') await screenshot(page, `failed-${task.name}`);
      await page.context().close();
      expect(problems).toEqual([]);
    });
    await page.goto(url);
    return page;
  };
}
