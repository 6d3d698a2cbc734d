/** The HTTP server by itself, with one route that echoes and a budget that counts. */
import { getEventListeners, once } from 'node:events';
import { connect } from 'node:net';
import { connect as connectTls } from 'node:tls';
import type { Socket } from 'node:net';
import { describe, expect, it, onTestFinished } from 'vitest';
import { openAuthenticator } from '../../../../src/server/auth/authenticator.js';
import { errorRegistry, LogboomError, type Reason } from '../../../../src/lib/base/errors.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { Semaphore } from '../../../../src/lib/async/semaphore.js';
import type { HttpRoute } from '../../../../src/services/protocols/http/server/exchange.js';
import { HttpServer, type HttpServerParts } from '../../../../src/services/protocols/http/server/http-server.js';
import { seededRandom } from '../../../core/state-store/support.js';
import { TestAuthority } from '../../../support/certificates.js';
import { ManualClock } from '../../../support/manual-clock.js';

const echo: HttpRoute = {
  method: 'POST',
  path: '/echo',
  protocol: 'echo',
  handle: async (exchange) => exchange.json(200, { topic: exchange.topic, body: String(await exchange.readBody()) }),
};
const routes: HttpRoute[] = [
  echo,
  { ...echo, path: '/echo/:topic' },
  { ...echo, path: '/own', errorBody: ({ reason }) => ({ type: 'text/plain', content: `own ${reason}` }) },
  { method: 'GET', path: '/ready', isPublic: true, handle: (exchange) => exchange.send(204) },
  {
    method: 'GET',
    path: '/fail/:reason',
    handle: ({ params: { reason = '' } }) => {
      throw reason in errorRegistry
        ? new LogboomError(reason as Reason, 'no', { retryAfterMs: 2500 })
        : new Error(reason);
    },
  },
];

async function start(parts: Partial<HttpServerParts> = {}) {
  const clock = new ManualClock();
  const seen = { reservedBytes: 0, refusals: [] as string[] };
  const server = new HttpServer({
    environment: { clock, logger: noLogger, random: seededRandom(1) },
    ...{
      host: '127.0.0.1',
      port: 0,
      tls: undefined,
      allowedHosts: ['Logs.Example'],
      defaultTopic: 'logs',
      keepAliveMs: 620_000,
    },
    ...{ connectionsMax: 100, bodyBytesMax: 200_000, receiveTimeoutMs: 60_000 },
    authenticator: openAuthenticator,
    routes,
    onRefused: (protocol, { reason }) => seen.refusals.push(`${protocol} ${reason}`),
    tryReserve: () => undefined,
    reserve: (bytes) => {
      seen.reservedBytes += bytes;
      return Promise.resolve(() => (seen.reservedBytes -= bytes));
    },
    isMemoryAwaited: () => false,
    ...parts,
  });
  const port = await server.run();
  onTestFinished(() => server.stop());
  const open = (): Wire => wire(connect(port, '127.0.0.1'));
  return { server, port, clock, seen, open, ask: (text: string) => open().ask(text) };
}

interface Wire {
  readonly socket: Socket;
  /** Writes all of `text` before it reads, and answers all that has come once it matches `end`. */
  ask(text: string, end?: RegExp): Promise<string>;
}

function wire(socket: Socket): Wire {
  let received = '';
  socket.on('error', () => {});
  return {
    socket,
    ask: async (text, end = /\r\n\r\n(.|$)/s) => {
      socket.pause();
      await new Promise<void>((resolve, reject) => socket.write(text, (error) => (error ? reject(error) : resolve())));
      for (;;) {
        received += String(socket.read() ?? '');
        if (end.test(received)) return received;
        if (socket.readableEnded) throw new Error(`closed after: ${received}`);
        await Promise.race([once(socket, 'readable'), once(socket, 'end')]);
      }
    },
  };
}

const head = (line: string, ...headers: string[]): string =>
  [
    `${line} HTTP/1.1`,
    ...(headers.some((h) => h.startsWith('Host:')) ? [] : ['Host: localhost:1']),
    ...headers,
    '\r\n',
  ].join('\r\n');
const post = (path: string, body: string, ...headers: string[]): string =>
  head(`POST ${path}`, `Content-Length: ${body.length}`, ...headers) + body;
const chunked = (...chunks: string[]): string =>
  head('POST /echo', 'Transfer-Encoding: chunked') +
  [...chunks, ''].map((chunk) => `${chunk.length.toString(16)}\r\n${chunk}\r\n`).join('');

describe('bodies', () => {
  it('come whole with a length, in chunks or empty, and give their memory back', async () => {
    const { open, seen } = await start();
    const text = '0123456789'.repeat(20_000);
    expect(await open().ask(post('/echo', text), /}\n/)).toContain(`"body":"${text}"`);
    expect(await open().ask(chunked('01', text.slice(2)), /}\n/)).toContain(`"body":"${text}"`);
    expect(await open().ask(head('POST /echo'), /}\n/)).toContain('"body":""');
    expect(seen.reservedBytes).toBe(0);
  });

  it('over the limit are refused in a way that reaches a sender who writes all before it reads', async () => {
    const { ask, seen } = await start();
    const text = 'x'.repeat(12_000_000);
    for (const request of [post('/echo', text), chunked(text)])
      expect(await ask(request)).toMatch(/^HTTP\/1.1 413.*200000 bytes of ingest.bodyBytes/s);
    expect(seen).toEqual({ reservedBytes: 0, refusals: ['echo REQUEST_TOO_LARGE', 'echo REQUEST_TOO_LARGE'] });
  });

  it('are asked for only when they will be taken', async () => {
    const { open, ask } = await start();
    const expecting = (length: number) => head('POST /echo', `Content-Length: ${length}`, 'Expect: 100-continue');
    expect(await ask(expecting(200_001))).toMatch(/^HTTP\/1.1 413/);
    const sender = open();
    expect(await sender.ask(expecting(2))).toMatch(/^HTTP\/1.1 100/);
    expect(await sender.ask('ok', /}\n/)).toContain('"body":"ok"');
  });

  it('that trickle are refused with a status that senders retry', async () => {
    const { open, clock, seen } = await start();
    const sender = open();
    await sender.ask(head('POST /echo', 'Content-Length: 1000', 'Expect: 100-continue') + 'a');
    expect(seen.reservedBytes).toBe(0);
    await clock.advance(60_000);
    expect(await sender.ask('b', /}\n/)).toMatch(/HTTP\/1.1 503.*retry-after: 1.*DEADLINE_EXCEEDED.*60000 ms/s);
    expect(seen.reservedBytes).toBe(0);
  });

  it('give their memory back when the sender leaves', async () => {
    const { open, seen } = await start();
    const sender = open();
    await sender.ask(head('POST /echo', 'Content-Length: 200000', 'Expect: 100-continue') + 'x'.repeat(100_000));
    await expect.poll(() => seen.reservedBytes).toBeGreaterThanOrEqual(100_000);
    sender.socket.destroy();
    await expect.poll(() => seen).toEqual({ reservedBytes: 0, refusals: ['echo CANCELLED'] });
  });

  it('share the signal of their connection, and leave no listener on it', async () => {
    const signals: AbortSignal[] = [];
    const handle: HttpRoute['handle'] = (exchange) => {
      signals.push(exchange.signal);
      return echo.handle(exchange);
    };
    const { open } = await start({ routes: [{ ...echo, handle }] });
    const sender = open();
    const answer = await sender.ask(post('/echo', 'small'), /small"}/);
    expect(answer).toMatch(/x-content-type-options: nosniff.*same-origin.*cache-control: no-store/s);
    await sender.ask(post('/echo', `${'x'.repeat(100_000)}large`), /large"}/);
    const [signal] = signals as [AbortSignal];
    expect([signal.aborted, getEventListeners(signal, 'abort')]).toEqual([false, []]);
    await sender.ask(head('POST /echo', 'Content-Length: 9', 'Expect: 100-continue'), /100 Continue/);
    sender.socket.destroy();
    await expect.poll(() => signals.map(({ aborted }) => aborted)).toEqual([true, true, true]);
    expect(await open().ask(post('/echo', 'next'), /}\n/)).toContain('"body":"next"');
  });

  it('that fill the budget while half read do not wait for each other', async () => {
    const budget = new Semaphore(2 * 2 ** 20);
    const { port } = await start({
      bodyBytesMax: 2 ** 23,
      reserve: (bytes, signal) => budget.acquire(bytes, signal),
      tryReserve: (bytes) => budget.tryAcquire(bytes),
    });
    const texts = ['a', 'b', 'c'].map((letter) => letter.repeat(3_000_000));
    const echoed = async (body: string) =>
      (await fetch(`http://127.0.0.1:${port}/echo`, { method: 'POST', body })).text();
    const answers = await Promise.all(texts.map(echoed));
    expect(answers.map((answer, index) => answer.includes(`"${texts[index]}"`))).toEqual([true, true, true]);
    expect(budget.tryAcquire(2 * 2 ** 20)).toBeDefined();
  });

  it('that stall hold at most twice what has arrived, and only until another waits for it', async () => {
    const budget = new Semaphore(140_000);
    const { open, clock, seen } = await start({
      bodyBytesMax: 2 ** 23,
      reserve: (bytes, signal) => budget.acquire(bytes, signal),
      tryReserve: (bytes) => budget.tryAcquire(bytes),
      isMemoryAwaited: () => budget.isAwaited,
    });
    const stalled = open();
    await stalled.ask(head('POST /echo', 'Content-Length: 2000000', 'Expect: 100-continue') + 'x'.repeat(70_000));
    await expect.poll(() => budget.used).toBeGreaterThan(0);
    expect(budget.used).toBeLessThanOrEqual(140_000);
    await clock.advance(30_000);
    expect(seen.refusals).toEqual([]);
    const answer = open().ask(post('/echo', 'y'.repeat(20_000)), /}\n/);
    await expect.poll(() => budget.isAwaited).toBe(true);
    const refusal = stalled.ask('x', /}\n/);
    await clock.advance(3000);
    expect(await refusal).toMatch(/HTTP\/1.1 503.*while other senders waited/s);
    expect(await answer).toMatch(/^HTTP\/1.1 200/);
  });

  it('of pipelined requests are taken one after another', async () => {
    const { open, seen } = await start();
    const answers = await open().ask(['a', 'b', 'c'].map((body) => post('/echo', body)).join(''), /"c"/);
    expect(answers).toMatch(/"a".*"b".*"c"/s);
    expect(seen.reservedBytes).toBe(0);
  });
});

it.each([
  ['/echo/a%2F%C3%A9', ['X-Logboom-Topic: b'], 'a/é'],
  ['/echo', ['X-Logboom-Topic: bé', 'X-Scope-OrgID: c'], 'bé'],
  ['/echo', ['X-Logboom-Topic:', 'X-Scope-OrgID: c'], 'c'],
  ['/echo', [], 'logs'],
])('takes the topic of %s with %j to be %s', async (path, headers, topic) => {
  const { ask } = await start();
  expect(await ask(post(path, '', ...headers))).toContain(`"topic":"${topic}"`);
});

it('tells errors with a status, a reason and when to retry, and keeps bugs to itself', async () => {
  const { ask } = await start();
  const fail = (reason: string) => ask(head(`GET /fail/${reason}`));
  expect(await fail('QUEUE_FULL')).toMatch(/^HTTP\/1.1 429.*retry-after: 3.*"retryable":true/s);
  for (const reason of ['DISK_FULL', 'NOT_LEADER', 'LEADERSHIP_LOST', 'SHUTTING_DOWN', 'DEADLINE_EXCEEDED'])
    expect(await fail(reason)).toMatch(new RegExp(`^HTTP/1.1 503.*retry-after: 3.*"reason":"${reason}"`, 's'));
  expect(await fail('STREAM_NOT_FOUND')).toMatch(/^HTTP\/1.1 404.*"retryable":false/s);
  expect(await fail('secret')).toMatch(/^HTTP\/1.1 503(?!.*secret).*INTERNAL/s);
  expect(await ask(head('GET /nowhere%'))).toMatch(/^HTTP\/1.1 404/);
  expect(await ask(head('GET /echo'))).toMatch(/^HTTP\/1.1 405.*allow: POST/s);
  expect(await ask(head('POST /own', 'Content-Length: 999999'))).toMatch(/413.*own REQUEST_TOO_LARGE$/s);
});

it('takes a token as bearer or as password, and looks at it before the body', async () => {
  const refusalOf = (_method: string, authorization: string | undefined) =>
    authorization === 'Bearer a:b'
      ? undefined
      : new LogboomError(authorization ? 'TOKEN_INVALID' : 'TOKEN_MISSING', 'no');
  const { ask } = await start({ authenticator: { isOpen: false, refusalOf } });
  expect(await ask(post('/echo', 'x', 'Authorization: Bearer a:b', 'Host: any.example'))).toMatch(/^HTTP\/1.1 200/);
  expect(await ask(post('/echo', 'x', `Authorization: Basic ${btoa('anyone:a:b')}`))).toMatch(/^HTTP\/1.1 200/);
  expect(await ask(post('/echo', 'x', `Authorization: Basic ${btoa('a:b')}`))).toMatch(
    /^HTTP\/1.1 401.*TOKEN_INVALID/s,
  );
  expect(await ask(head('POST /echo', 'Content-Length: 5', 'Expect: 100-continue'))).toMatch(
    /^HTTP\/1.1 401.*www-authenticate: Basic.*TOKEN_MISSING/s,
  );
  expect(await ask(head('HEAD /ready'))).toMatch(/^HTTP\/1.1 204/);
});

it.each([
  [['Origin: https://page.example'], 403],
  [['Origin: null'], 403],
  [['Origin: http://localhost:2'], 403],
  [['Host: page.example:1'], 403],
  [['Host: localhost.page.example'], 403],
  [['Host: page.example:1', 'Origin: http://page.example:1', 'Sec-Fetch-Site: same-origin'], 403],
  [['Sec-Fetch-Site: cross-site'], 403],
  [['Sec-Fetch-Site: same-site'], 403],
  [['Sec-Fetch-Site: none'], 200],
  [['Origin: http://localhost:1'], 200],
  [['Host: [::1]:1'], 200],
  [['Host: logs.example:1', 'Origin: http://logs.example:1'], 200],
])('answers %j with %i when it has no tokens', async (headers, status) => {
  const { ask } = await start();
  expect(await ask(post('/echo', 'x', ...headers))).toMatch(`HTTP/1.1 ${status}`);
});

it('tells a connection beyond the limit so, and serves those within it', async () => {
  const { open, ask } = await start({ connectionsMax: 1 });
  const first = open();
  await first.ask(post('/echo', 'a'));
  expect(await ask(post('/echo', 'b'))).toMatch(/^HTTP\/1.1 429.*1 connections of ingest.connections/s);
  expect(await first.ask(post('/echo', 'c'), /"c"|429/)).toContain('"c"');
});

it('answers what it has begun and refuses the rest when it drains', async () => {
  const { server, open, ask } = await start();
  const sender = open();
  await sender.ask(head('POST /echo', 'Content-Length: 2', 'Expect: 100-continue'));
  let isDrained = false;
  const drained = server.drain().then(() => (isDrained = true));
  expect(await ask(post('/echo', 'late'))).toMatch(/^HTTP\/1.1 503.*SHUTTING_DOWN/s);
  expect(isDrained).toBe(false);
  expect(await sender.ask('ok', /}\n/)).toMatch(/200.*connection: close.*"ok"/s);
  await drained;
});

it('asks for a client certificate, and shows a renewed one of its own', async () => {
  const authority = new TestAuthority();
  const tlsOf = (name: string) => {
    const { certificate: cert, key } = authority.issue(name, { hosts: ['127.0.0.1'] });
    return { cert, key, ca: authority.certificate };
  };
  const { server, port } = await start({ tls: { ...tlsOf('old'), requestCert: true, rejectUnauthorized: true } });
  const shownName = async (options: object) => {
    const socket = connectTls({ host: '127.0.0.1', port, ...options });
    expect(await wire(socket).ask(post('/echo', 'x'))).toMatch(/^HTTP\/1.1 200/);
    return socket.getPeerCertificate().subject.CN;
  };
  expect(await shownName(tlsOf('client'))).toBe('old');
  server.renewTls(tlsOf('new'));
  expect(await shownName(tlsOf('client'))).toBe('new');
  await expect(shownName({ ca: authority.certificate })).rejects.toThrow(/certificate required|closed after: $/);
});

it('warns of plain HTTP at a TLS port, but not of every request, nor of a probe', async () => {
  const { certificate: cert, key } = new TestAuthority().issue('node', { hosts: ['127.0.0.1'] });
  const warnings: unknown[] = [];
  const logger = { ...noLogger, warn: (_: string, fields: unknown) => void warnings.push(fields) };
  const environment = { clock: new ManualClock(), logger, random: seededRandom(1) };
  const { port, ask } = await start({ tls: { cert, key }, environment });
  await once(connect(port, '127.0.0.1').end().resume(), 'close');
  for (const body of ['a', 'b']) await expect(ask(post('/echo', body))).rejects.toThrow(/closed|ECONNRESET/);
  expect(warnings).toEqual([
    { remote: '127.0.0.1', cause: expect.stringContaining('https://') as string, heldBack: 0 },
  ]);
});
