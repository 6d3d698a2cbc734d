import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { describe, expect, onTestFinished, test } from 'vitest';
import { ListenerCollector } from '../../../../src/collect/agent/listeners/listener-collector.js';
import { redactorOf } from '../../../../src/collect/agent/processing/load-processor.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { TestAuthority } from '../../../support/certificates.js';
import { needsLinux } from '../../../support/linux.js';
import { eventFrame, frame, portOf, sendBurst, Sender, windowOf } from '../../../support/tcp-listeners.js';
import { temporaryDirectory } from '../../../integration/support/temporary-directory.js';
import { MemoryRegistry } from '../support/memory-registry.js';
import type { AddressInfo } from 'node:net';
import type { PreparedPipeline } from '../../../../src/collect/agent/common/parts.js';
import type { ListenerOptions } from '../../../../src/collect/agent/listeners/listener-collector.js';
import type { LogFields } from '../../../../src/lib/base/ports/logger.js';
import type { ListenerSource } from '../../../../src/server/pipelines/pipeline.js';
import { freePorts } from '../../../integration/support/free-ports.js';
import type { MemoryRegistryOptions } from '../support/memory-registry.js';

const pipelineOf = (source: Partial<ListenerSource>, mayRead = true): PreparedPipeline<ListenerSource> => ({
  name: 'in',
  topic: 'logs',
  labels: { site: 'a' },
  source: { type: 'syslog', listen: '127.0.0.1:0', ...source },
  processor: () => expect.unreachable(),
  mayRead: () => mayRead,
});

function collectorOf(options: ListenerOptions = {}, registryOptions: MemoryRegistryOptions = {}) {
  const registry = new MemoryRegistry(registryOptions);
  const logged: LogFields[] = [];
  const log = (_: string, fields: LogFields = {}): void => void logged.push(fields);
  const logger = { ...noLogger, info: log, warn: log };
  const collector = new ListenerCollector({ registry, logger, labels: { host: 'agent-1' } }, options);
  onTestFinished(async () => {
    await registry.close();
    await collector.close();
  });
  return { registry, collector, logged };
}

async function listening(source: Partial<ListenerSource>, ...options: Parameters<typeof collectorOf>) {
  const parts = collectorOf(...options);
  const pipeline = pipelineOf(source);
  expect([...(await parts.collector.apply([pipeline])).values()]).toEqual([]);
  return { ...parts, pipeline, port: portOf(parts.logged[0]!['address'] as string) };
}

const numbered = (count: number): string[] => Array.from({ length: count }, (_, index) => `line ${index}`);
const syslogOf = (texts: readonly string[]): string => texts.map((text) => `<13>1 - web app - - - ${text}\n`).join('');

async function sendDatagram(port: number, text: string): Promise<void> {
  const socket = createSocket('udp4');
  await new Promise((resolve) => socket.send(text, port, '127.0.0.1', resolve));
  socket.close();
}

describe('syslog', () => {
  test("a message has the server's fields, the agent's labels and the sender's host", async () => {
    const { registry, port } = await listening({ timeZone: '+02:00' });
    await sendDatagram(port, '<11>1 2024-05-06T07:08:09.5Z web shop 7 - [a b="c"] paid');
    await expect.poll(() => registry.records).toHaveLength(1);
    expect(registry.records[0]).toMatchObject({
      topic: 'logs',
      text: 'paid',
      labels: { host: 'web', app: 'shop', site: 'a' },
      attributes: { level: 'error', facility: 'user', procid: '7', 'sd.a.b': 'c' },
      timeNanos: 1_714_979_289_500_000_000n,
    });
    expect(registry.losses).toEqual([]);
  });

  test('the rest of a masked or dropped message is withheld, whether a line feed or the connection cuts it', async () => {
    const { registry, collector, logged } = collectorOf();
    const mask = ['BEGIN.*?(END|$)', 'password=(?<value>\\S+)'].map((pattern) => ({ pattern, replacement: '***' }));
    await collector.apply([{ ...pipelineOf({}), redactor: redactorOf({ mask, drop: ['^noise'] }) }]);
    const port = portOf(logged[0]!['address'] as string);
    const sender = await Sender.connect(port);
    await sender.send(syslogOf(['a BEGIN\nkey\nEND', 'noise\nrow', 'b\nplain', 'c password=hu']).slice(0, -1));
    await expect.poll(() => registry.texts()).toContain('plain');
    sender.socket.resetAndDestroy();
    await expect.poll(() => registry.texts()).toContain('c password=***');
    await (await Sender.connect(port)).send('nter2\n', syslogOf(['d']));
    await expect.poll(() => registry.texts()).toEqual(['a ***', 'b', 'plain', 'c password=***', 'd']);
    await collector.close();
    expect(registry.losses.filter(({ cause }) => cause === 'withheld')).toMatchObject([{ bytes: 14 }]);
  });

  test('a message that ends within a possible match is joined with the lines that follow', async () => {
    const { registry, collector, logged } = collectorOf();
    const mask = [{ pattern: 'BEGIN(?<key>.*?)END', replacement: '***' }];
    await collector.apply([{ ...pipelineOf({}), redactor: redactorOf({ mask }) }]);
    const sender = await Sender.connect(portOf(logged[0]!['address'] as string));
    await sender.send(syslogOf(['a BEGIN key\nkey\nEND', 'b BEGIN work', 'c', 'd BEGIN key']));
    await expect.poll(() => registry.texts()).toEqual(['a BEGIN***END', 'b BEGIN work', 'c']);
    await sender.send('key END\n', syslogOf(['e', 'f BEGIN key']));
    await expect.poll(() => registry.texts()).toContain('e');
    sender.socket.resetAndDestroy();
    await expect.poll(() => registry.texts().slice(3)).toEqual(['d BEGIN***END', 'e', 'f BEGIN***']);
    expect(registry.losses).toMatchObject([{ cause: 'withheld', bytes: 4 }]);
  });

  test('cut and unparsed messages are stored, and are in the ledger', async () => {
    const { registry, port } = await listening({}, { messageBytes: 500 }, { limits: { recordBytes: 400 } });
    await (await Sender.connect(port)).send('no priority\n', syslogOf(['x'.repeat(1000)]));
    await expect.poll(() => registry.records).toHaveLength(2);
    const missing = 1000 - registry.texts()[1]!.length;
    expect(missing).toBeGreaterThan(600);
    expect(registry.records[1]!.attributes['truncated_bytes']).toBe(String(missing));
    expect(registry.losses).toMatchObject([
      { cause: 'unparsed', bytes: 11, labels: { host: '127.0.0.1' } },
      { cause: 'cut', bytes: missing, labels: { host: 'web' } },
    ]);
  });

  test('records that were not stored are sent again, and the others are not', async () => {
    const { registry, port } = await listening({}, {}, { turnRecords: 7 });
    const lines = numbered(500);
    await (await Sender.connect(port)).send(syslogOf(lines));
    while (registry.records.length === 0) await new Promise(setImmediate);
    registry.stopAcknowledging();
    const acknowledged = registry.records.length;
    await expect.poll(() => registry.records.length).toBeGreaterThan(acknowledged);
    await registry.rewind();
    await expect.poll(() => registry.texts()).toEqual(lines);
  });

  test('while the server is away TCP is held back and loses nothing', async () => {
    const { registry, port } = await listening({}, { queueBytes: 4096 });
    await registry.pause();
    const sender = await Sender.connect(port);
    const lines = numbered(300).map((line) => line.padEnd(100_000, '.'));
    void sender.send(syslogOf(lines));
    await expect.poll(() => registry.sources[0]!.status().unreadBytes).toBeGreaterThan(0);
    expect(sender.socket.writableLength).toBeGreaterThan(0);
    registry.resume();
    await expect.poll(() => registry.records.length).toBe(lines.length);
    expect(registry.texts().every((text, index) => text === lines[index])).toBe(true);
    expect(registry.losses).toEqual([]);
  });

  test('every datagram is stored or in the ledger', async () => {
    const { registry, collector, port } = await listening({}, { queueBytes: 1024 });
    await registry.pause();
    const message = syslogOf(['x'.repeat(100)]).trim();
    for (let count = 0; count < 40; count += 1) await sendDatagram(port, message);
    await expect.poll(() => registry.sources[0]!.status().unreadBytes).toBeGreaterThan(0);
    registry.resume();
    await collector.close();
    const dropped = 40 - registry.records.length;
    expect(dropped).toBeGreaterThan(20);
    expect(registry.losses).toMatchObject([{ cause: 'dropped', bytes: dropped * message.length }]);
    expect(registry.losses[0]!.detail).toContain(`${dropped} messages: listeners.queueBytes is full`);
  });

  test('the datagrams that the kernel drops are counted in the ledger', async (context) => {
    needsLinux(context, '/proc/net/udp');
    const { registry, collector, port } = await listening({});
    sendBurst(port, 200);
    await collector.close();
    expect(registry.losses.filter(({ cause }) => cause === 'dropped')).toMatchObject([
      { detail: expect.stringContaining(`: ${200 - registry.records.length} messages: the kernel's buffer`) as string },
    ]);
  });

  test.each([
    ['syslog', true, 1],
    ['syslog', false, 0],
    ['lumberjack', true, 0],
  ] as const)('a %s listener (killed before: %s) makes %i entries', async (type, isKilled, count) => {
    const before = await listening({ type });
    await before.registry.idle();
    if (!isKilled) await before.collector.close();
    const { registry, collector } = collectorOf();
    registry.checkpoints = new Map(before.registry.checkpoints);
    registry.stopAcknowledging();
    await collector.apply([pipelineOf({ type })]);
    await registry.idle();
    await registry.rewind();
    await registry.idle();
    const entry = { cause: 'dropped', detail: expect.stringContaining('did not stop in order') as string };
    expect(registry.losses).toMatchObject(Array(count).fill(entry));
  });

  test('what cannot be stored before a stop is in the ledger', async () => {
    const { registry, collector, port } = await listening({}, { drainMs: 20 });
    await registry.pause();
    await sendDatagram(port, '<13>waits');
    await expect.poll(() => registry.sources[0]!.status().unreadBytes).toBeGreaterThan(0);
    await collector.close();
    expect(registry.losses).toMatchObject([{ cause: 'dropped', bytes: 9 }]);
  });
});

describe('Lumberjack', () => {
  test('a window is acknowledged only when it is stored', async () => {
    const { registry, port } = await listening({ type: 'lumberjack' }, {}, { turnRecords: 2 });
    registry.stopAcknowledging();
    const sender = await Sender.connect(port);
    await sender.send(windowOf(numbered(5), { compressed: true }));
    await expect.poll(() => registry.records).toHaveLength(5);
    // A keep-alive shows that an acknowledgement would have arrived by now.
    await expect.poll(() => sender.acks).toContain(0);
    expect(sender.finalAcks).toEqual([]);
    await registry.rewind();
    await expect.poll(() => sender.finalAcks).toEqual([5]);
    expect(registry.texts()).toEqual(numbered(5));
  });

  test('events keep their escaped texts and their time; one that is not JSON is in the ledger', async () => {
    const { registry, port } = await listening({ type: 'lumberjack' });
    const sender = await Sender.connect(port);
    const first = { '@timestamp': '2001-09-09T01:46:40Z', message: 'a\t"b"', host: { name: 'web' }, unparsed: 'mine' };
    const events = [first, { message: 'c\t"d"' }, '{broken'].map((event, index) => eventFrame(index + 1, event));
    await sender.send(frame('2W', [3]), ...events);
    await expect.poll(() => sender.finalAcks).toEqual([3]);
    expect(registry.records).toMatchObject([
      { text: 'a\t"b"', labels: { host: 'web', site: 'a' }, timeNanos: 10n ** 18n },
      { text: 'c\t"d"', labels: { host: 'agent-1' }, timeNanos: undefined },
      { text: '{broken', attributes: { unparsed: 'not a JSON object' } },
    ]);
    expect(registry.losses).toMatchObject([{ cause: 'unparsed', bytes: 7 }]);
  });
});

describe('configuration', () => {
  test('an unchanged pipeline keeps its connections, and one that is gone frees its port', async () => {
    const { registry, collector, pipeline, port } = await listening({ listen: `127.0.0.1:${await freePorts(1)}` });
    const sender = await Sender.connect(port);
    await collector.apply([pipeline]);
    await sender.send(syslogOf(['kept']));
    await expect.poll(() => registry.texts()).toEqual(['kept']);
    await collector.apply([]);
    await expect(Sender.connect(port)).rejects.toThrow('ECONNREFUSED');
    expect([registry.sources, registry.checkpoints.size]).toEqual([[], 0]);
  });

  const absent = { certificateFile: '/absent/cert', keyFile: '/absent/key' };
  const mutual = { ...absent, clientCaFile: '/absent/ca' };
  // An address for documentation, which no interface has.
  const listen = '192.0.2.1:5514';
  test.each<[Partial<ListenerSource>, ListenerOptions, string]>([
    [{ listen }, {}, 'listeners.certificateFile is not set'],
    [{ listen, type: 'lumberjack' }, absent, 'listeners.clientCaFile is not set'],
    [{ listen, tls: false }, mutual, 'tls: false'],
    [{ listen, udp: true }, mutual, 'udp: true'],
    [{ listen }, mutual, 'cannot be read: there is no such file'],
    [{ listen: '5514' }, {}, 'HOST:PORT'],
    [{ timeZone: 'Mars/Olympus' }, {}, 'no time zone Mars/Olympus'],
  ])('%j is refused', async (source, options, message) => {
    const { collector, registry } = collectorOf(options);
    const problems = await collector.apply([pipelineOf(source)]);
    expect(problems.get('in')?.message).toContain(message);
    expect(registry.sources).toEqual([]);
  });

  test('a central pipeline needs permission to listen', async () => {
    const problems = await collectorOf().collector.apply([pipelineOf({}, false)]);
    expect(problems.get('in')?.message).toContain('allow listen:127.0.0.1:0');
  });

  test('a port in use is named', async () => {
    const other = createServer().listen(0, '127.0.0.1');
    onTestFinished(() => void other.close());
    await once(other, 'listening');
    const taken = `127.0.0.1:${(other.address() as AddressInfo).port}`;
    const problems = await collectorOf().collector.apply([pipelineOf({ listen: taken })]);
    expect(problems.get('in')?.message).toContain(`cannot listen on ${taken}: another process uses it`);
  });

  test('with clientCaFile only senders with a certificate are heard', async () => {
    const authority = new TestAuthority();
    const [own, sender] = [authority.issue('agent', { hosts: ['127.0.0.1'] }), authority.issue('sender')];
    const directory = temporaryDirectory();
    const texts = { certificateFile: own.certificate, keyFile: own.key, clientCaFile: authority.certificate };
    for (const [name, text] of Object.entries(texts)) writeFileSync(`${directory}/${name}`, text);
    const files = Object.fromEntries(Object.keys(texts).map((name) => [name, `${directory}/${name}`]));
    const { registry, port, logged } = await listening({}, files);
    const target = { host: '127.0.0.1', port, ca: authority.certificate };
    const stranger = new Sender(connectTls(target));
    void stranger.send(syslogOf(['stranger']));
    await stranger.closed;
    await new Sender(connectTls({ ...target, cert: sender.certificate, key: sender.key })).send(syslogOf(['known']));
    await expect.poll(() => registry.texts()).toEqual(['known']);
    expect(logged[1]?.['cause']).toContain('the TLS handshake failed');
  });
});
