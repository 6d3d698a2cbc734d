import { execFile, spawnSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { promisify } from 'node:util';
import { expect, onTestFinished, test, vi } from 'vitest';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { entryBytes, syslogFormat, writeSyslogEntry } from '../../../../src/services/protocols/syslog/format.js';
import { SyslogListener } from '../../../../src/services/protocols/syslog/syslog-listener.js';
import { decodeRecords } from '../../../support/ingest.js';
import { needsLinux } from '../../../support/linux.js';
import { sendBurst, Sender, startListener } from '../../../support/tcp-listeners.js';

const soon = <Value>(get: () => Value) => expect.poll(get, { interval: 5 });
const numbered = (count: number, prefix = ''): string[] => Array.from({ length: count }, (_, at) => `${prefix}${at}`);
const framed = (texts: readonly string[]): string => texts.map((text) => `<13>1 - h a - - - ${text}\n`).join('');

async function sendDatagrams(port: number, datagrams: readonly string[]): Promise<void> {
  const socket = createSocket('udp4');
  onTestFinished(() => void socket.close());
  for (const datagram of datagrams) await new Promise((resolve) => socket.send(datagram, port, '127.0.0.1', resolve));
}

function decode(bytes: string | Buffer, hasLabelCodec = true) {
  const entry = { message: Buffer.from(bytes), missingBytes: 0, peer: '192.0.2.1' };
  const body = Buffer.alloc(entryBytes(entry));
  writeSyslogEntry(entry, body, 0);
  const options = { timeZone: '+01:00', nowMs: 0 };
  const { records } = decodeRecords(syslogFormat, body, options, { routing: { hasLabelCodec } });
  expect(records).toHaveLength(1);
  return records[0]!;
}

test('the header becomes labels, timestamp and attributes', () => {
  const { text, timestamp, labels, attributes } = decode(
    '<163>1 1970-01-01T00:00:01.5Z web shop 7 PAY [level k="v"] paid',
  );
  expect({ text, timestamp, labels, attributes }).toEqual({
    text: 'paid',
    timestamp: 1_500_000_000n,
    labels: { host: 'web', app: 'shop' },
    attributes: { level: 'error', facility: 'local4', procid: '7', msgid: 'PAY', 'sd.level.k': 'v' },
  });
  expect(decode('<13>Jan  1 01:00:02 cron: x')).toMatchObject({
    timestamp: 2_000_000_000n,
    labels: { host: '192.0.2.1' },
  });
});

test('what cannot be parsed is stored whole and marked', () => {
  for (const value of [Buffer.from([0xff, 0x3c, 0xfe]), Buffer.from('h a: no priority and no time')])
    expect(decode(value)).toMatchObject({
      value,
      labels: { host: '192.0.2.1' },
      attributes: { unparsed: 'not syslog' },
    });
  expect(decode('<11>1 - esx vpxa - - [e k=v] x')).toMatchObject({
    text: '[e k=v] x',
    labels: { host: 'esx', app: 'vpxa' },
    attributes: { level: 'error', unparsed: 'structured data' },
  });
  expect(decode('<11>disk full')).toMatchObject({
    text: 'disk full',
    attributes: { level: 'error', unparsed: 'no header' },
  });
});

test('more structured data than a record holds is stored whole, under either set of limits', () => {
  const message = (count: number): string => `<13>1 - h a - - [e${' k="v"'.repeat(count)}] x`;
  expect(decode(message(100)).attributeList).toHaveLength(102);
  expect(decode(message(100), false)).toMatchObject({
    text: message(100),
    attributes: { unparsed: 'too many fields' },
  });
  expect(decode(message(2000))).toMatchObject({ text: message(2000), attributes: { unparsed: 'too many fields' } });
});

test('messages of many connections share few writes, and each sender keeps its order', async () => {
  const { sink, port, listener } = await startListener(SyslogListener);
  const release = sink.hold();
  const senders = await Promise.all(numbered(5).map(() => Sender.connect(port)));
  for (const line of numbered(40))
    await Promise.all(senders.map((sender, index) => sender.send(framed([`${index}:${line}`]))));
  release();
  await listener.drain();
  for (const index of numbered(5))
    expect(sink.texts.filter((text) => text.startsWith(`${index}:`))).toEqual(numbered(40, `${index}:`));
  expect(sink.writes).toBeLessThan(10);
});

test('an over-long message is cut and marked, over TCP and UDP, and its neighbours are whole', async () => {
  const { sink, port } = await startListener(SyslogListener, ['--syslog-message-bytes=500']);
  const texts = ['before', 'x'.repeat(1000), 'after'];
  await (await Sender.connect(port)).send(framed(texts));
  await soon(() => sink.records).toHaveLength(3);
  await sendDatagrams(port, ['\n', ...texts.map((text) => framed([text]))]);
  const expected = [
    ['before', undefined],
    ['x'.repeat(482), '518'],
    ['after', undefined],
  ];
  await soon(() => sink.records.map(({ text, attributes }) => [text, attributes['truncated_bytes']])).toEqual([
    ...expected,
    ...expected,
  ]);
});

test('while the sink refuses, a TCP sender is held back and loses nothing', async () => {
  const flags = ['--syslog-queue-bytes=64KiB', '--ingest-receive-timeout-ms=10s'];
  const { sink, port } = await startListener(SyslogListener, flags);
  sink.before = () => {
    throw new LogboomError(sink.writes === 1 ? 'DISK_FULL' : 'TOKEN_EXPIRED', 'not now');
  };
  const sender = await Sender.connect(port);
  // More than the kernel's buffers hold.
  const texts = numbered(400, 'x'.repeat(50_000));
  const sent = vi.fn();
  void sender.send(framed(texts)).then(sent);
  await soon(() => sink.writes).toBeGreaterThan(2);
  expect(sent).not.toHaveBeenCalled();
  sink.before = () => {};
  await soon(() => sink.records.length).toBe(texts.length);
  expect(sink.texts.every((text, index) => text === texts[index])).toBe(true);
  expect([sink.drops, sink.refusals]).toEqual([{}, []]);
});

test('UDP messages beyond the queue are dropped and counted', async () => {
  const { sink, port, listener } = await startListener(SyslogListener, ['--syslog-queue-bytes=1KiB']);
  const release = sink.hold();
  await sendDatagrams(port, numbered(50, '<13>message '));
  await soon(() => sink.drops['QUEUE_FULL']).toBeGreaterThan(0);
  release();
  await listener.drain();
  expect(sink.texts).toEqual(numbered(50 - sink.drops['QUEUE_FULL']!, 'message '));
});

test('a batch that fails its worker again and again is counted, and does not block the next', async () => {
  const { sink, port } = await startListener(SyslogListener);
  sink.before = () => {
    if (sink.writes <= 3) throw new LogboomError('WORKER_FAILED', 'out of memory');
  };
  const sender = await Sender.connect(port);
  await sender.send(framed(['lost']));
  await soon(() => sink.writes).toBeGreaterThan(0);
  await sender.send(framed(['kept']));
  await soon(() => [sink.texts, sink.drops]).toEqual([['kept'], { WORKER_FAILED: 1 }]);
});

test('draining stores what has arrived, an unfinished frame included', async () => {
  const { sink, port, listener } = await startListener(SyslogListener);
  const sender = await Sender.connect(port);
  await sender.send(framed(['first']));
  await soon(() => sink.texts).toEqual(['first']);
  await sender.send(framed(numbered(2000)), '<13>unfinished');
  await sendDatagrams(port, ['<13>datagram']);
  await listener.drain();
  expect(sink.texts.toSorted()).toEqual(['first', ...numbered(2000), 'unfinished', 'datagram'].sort());
  await sender.closed;
});

test('a line that the timeout or a drain cuts off is marked, and one that its sender ends by closing is not', async () => {
  const { sink, port, listener } = await startListener(SyslogListener, ['--ingest-receive-timeout-ms=300']);
  (await Sender.connect(port)).socket.end('<13>closed');
  await soon(() => sink.records).toHaveLength(1);
  await (await Sender.connect(port)).send('late');
  await soon(() => sink.records).toHaveLength(2);
  await (await Sender.connect(port)).send('<13>whole\n<13>drained');
  await listener.drain();
  expect(sink.records.map(({ text, attributes }) => [text, attributes['unfinished']])).toEqual([
    ['closed', undefined],
    ['late', 'true'],
    ['whole', undefined],
    ['drained', 'true'],
  ]);
});

test('the last message of a sender without delimiters is stored while its connection stays open', async () => {
  const { sink, port } = await startListener(SyslogListener);
  const sender = await Sender.connect(port);
  await sender.send(framed(['a', 'b']).replaceAll('\n', ''));
  await soon(() => sink.texts).toEqual(['a', 'b']);
  sender.socket.end(framed(['c', 'd']).replaceAll('\n', ''));
  await soon(() => sink.texts).toEqual(['a', 'b', 'c', 'd']);
  expect(sink.refusals).toEqual([]);
});

test.skipIf(spawnSync('python3', ['--version']).status !== 0)(
  "Python's tracebacks arrive over TCP as over UDP",
  async () => {
    const { sink, port } = await startListener(SyslogListener);
    const program = `
import logging, logging.handlers, socket, sys
logging.root.addHandler(logging.handlers.SysLogHandler(('127.0.0.1', ${port}), socktype=getattr(socket, sys.argv[1])))
try: {}['größe']
except KeyError: logging.exception('no size')
logging.warning('two\\nlines')`;
    for (const kind of ['SOCK_STREAM', 'SOCK_DGRAM']) {
      await promisify(execFile)('python3', ['-c', program, kind]);
      await soon(() => sink.texts).toEqual([expect.stringMatching(/^no size\nTraceback.*'größe'$/s), 'two\nlines']);
      sink.records.length = 0;
    }
  },
);

test('what a stop cannot store is counted', async () => {
  const { sink, port, listener } = await startListener(SyslogListener);
  sink.hold();
  await (await Sender.connect(port)).send(framed(['a', 'b']));
  await soon(() => sink.writes).toBe(1);
  await listener.stop();
  expect(sink.drops).toEqual({ SHUTTING_DOWN: 2 });
});

test('a sender that never ends its message is cut off; an idle one stays; one too many is refused', async () => {
  const { sink, port } = await startListener(SyslogListener, [
    '--ingest-receive-timeout-ms=100',
    '--ingest-connections=2',
  ]);
  const [idle, slow] = [await Sender.connect(port), await Sender.connect(port)];
  await (
    await Sender.connect(port)
  ).closed;
  const trickle = setInterval(() => void slow.send('x'), 10);
  await slow.closed.finally(() => clearInterval(trickle));
  await idle.send(framed(['still here']));
  await soon(() => sink.texts).toEqual([expect.stringMatching(/^x+$/), 'still here']);
  expect(sink.refusals).toEqual([
    expect.stringMatching(/^QUEUE_FULL: 127\.0\.0\.1: .*ingest\.connections \(2\)/),
    expect.stringMatching(/^DEADLINE_EXCEEDED: .*ingest\.receiveTimeoutMs/),
  ]);
});

test('a TLS handshake on a plain listener is refused, not stored', async () => {
  const { sink, port } = await startListener(SyslogListener);
  const sender = await Sender.connect(port);
  await sender.send(Buffer.from([0x16, 3, 1, 0, 5, 10]));
  await sender.closed;
  expect([sink.writes, sink.refusals]).toEqual([0, [expect.stringContaining('set tls.certificateFile')]]);
});

test('the datagrams that the kernel drops are counted while the listener runs', async (context) => {
  needsLinux(context, '/proc/net/udp');
  const { sink, port } = await startListener(SyslogListener);
  sendBurst(port, 200);
  await soon(() => sink.drops['QUEUE_FULL']).toBeGreaterThan(0);
  await soon(() => sink.records.length + sink.drops['QUEUE_FULL']!).toBe(200);
});
