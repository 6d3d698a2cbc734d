/** The syslog or Lumberjack listener on real sockets, over a sink that a test can hold and break. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:net';
import { deflateSync } from 'node:zlib';
import { onTestFinished } from 'vitest';
import { noLogger } from '../../src/lib/base/ports/logger.js';
import { noMetrics } from '../../src/lib/base/ports/metrics.js';
import { Semaphore } from '../../src/lib/async/semaphore.js';
import { loadConfiguration } from '../../src/server/config/index.js';
import { nodeEnvironmentParts } from '../../src/lib/platform/node-environment.js';
import { nodeReceiver } from '../../src/services/protocols/common/node-receiver.js';
import { SyslogListener } from '../../src/services/protocols/syslog/syslog-listener.js';
import { decodeRecords, testLimits } from './ingest.js';
import type { Socket } from 'node:net';
import type { LogboomError } from '../../src/lib/base/errors.js';
import type { Clock } from '../../src/lib/base/ports/clock.js';
import type { IngestRequest } from '../../src/services/ingest/sink.js';
import type { Task } from '../../src/lib/platform/worker-pool.js';
import type { Listener, ListenerParts } from '../../src/services/protocols/common/listener.js';
import type { ReceiverParts } from '../../src/services/protocols/common/receiver.js';
import type { SyslogOptions } from '../../src/services/protocols/syslog/syslog-listener.js';
import type { PlainRecord } from './ingest.js';

export class TestSink {
  readonly records: PlainRecord[] = [];
  /** `REASON: message` of each. */
  readonly refusals: string[] = [];
  readonly drops: Record<string, number> = {};
  readonly budget: Semaphore;
  readonly limits;
  writes = 0;
  /** Runs before each write. */
  before: () => Promise<unknown> | void = () => {};

  constructor({ bodyBytes, inFlightBytes }: { bodyBytes: number; inFlightBytes: number }) {
    this.limits = { ...testLimits, bodyBytes };
    this.budget = new Semaphore(inFlightBytes);
  }

  get texts(): string[] {
    return this.records.map(({ text }) => text);
  }

  /** Writes wait until the returned function is called. */
  hold(): () => void {
    let release = (): void => {};
    const released = new Promise<void>((resolve) => (release = resolve));
    this.before = () => released;
    return release;
  }

  async write({ format, body, options }: IngestRequest<unknown>): Promise<void> {
    this.writes += 1;
    await this.before();
    for (const record of decodeRecords(format, body, options).records) this.records.push(record);
  }

  get isMemoryAwaited(): boolean {
    return this.budget.isAwaited;
  }

  reserve(bytes: number, signal: AbortSignal): Promise<() => void> {
    return this.budget.acquire(bytes, signal);
  }

  waitForRateLimit(): undefined {}

  refused(_protocol: string, { reason, message }: LogboomError): void {
    this.refusals.push(`${reason}: ${message}`);
  }

  dropped(_protocol: string, records: number, { reason }: LogboomError): void {
    this.drops[reason] = (this.drops[reason] ?? 0) + records;
  }
}

export async function startListener(
  Kind: new (parts: ReceiverParts, options: SyslogOptions) => Listener,
  flags: readonly string[] = [],
  clock: Clock = nodeEnvironmentParts.clock,
): Promise<{ listener: Listener; sink: TestSink; port: number }> {
  const { configuration } = loadConfiguration({ flags: ['--port=0', ...flags] });
  const sink = new TestSink(configuration.ingest);
  const workers = { run: async (task: Task<unknown, unknown>, input: unknown) => await task.run(input) };
  const environment = { ...nodeEnvironmentParts, clock, logger: noLogger, metrics: noMetrics };
  const parts = { environment, configuration, sink, workers } as unknown as ListenerParts;
  const protocol = Kind === SyslogListener ? 'syslog' : 'lumberjack';
  const listener = nodeReceiver(parts, protocol, (receiver) => new Kind(receiver, configuration.syslog));
  onTestFinished(() => listener.stop());
  return { listener, sink, port: portOf(await listener.run()) };
}

export const portOf = (address: string | undefined): number => Number(new URL(address ?? '').port);

/** A connection that collects what it is sent as Lumberjack acknowledgements. */
export class Sender {
  readonly socket: Socket;
  readonly closed: Promise<unknown>;
  #received = Buffer.alloc(0);

  constructor(socket: Socket) {
    this.socket = socket;
    this.closed = new Promise((resolve) => socket.on('close', resolve));
    socket.on('error', () => {}).on('data', (bytes) => (this.#received = Buffer.concat([this.#received, bytes])));
    onTestFinished(() => void socket.destroy());
  }

  static async connect(port: number): Promise<Sender> {
    const sender = new Sender(connect(port, '127.0.0.1'));
    await once(sender.socket, 'connect');
    return sender;
  }

  get received(): Buffer {
    return this.#received;
  }

  get acks(): number[] {
    return Array.from({ length: Math.floor(this.#received.length / 6) }, (_, index) =>
      this.#received.toString('latin1', index * 6, index * 6 + 2) === '2A'
        ? this.#received.readUInt32BE(index * 6 + 2)
        : -1,
    );
  }

  /** Without keep-alives. */
  get finalAcks(): number[] {
    return this.acks.filter((sequence) => sequence !== 0);
  }

  send(...parts: readonly (string | Buffer)[]): Promise<unknown> {
    const bytes = Buffer.concat(parts.map((part) => Buffer.from(part)));
    return new Promise((resolve) => this.socket.write(bytes, resolve));
  }
}

export function frame(type: string, numbers: readonly number[], payload: Buffer = Buffer.alloc(0)): Buffer {
  const head = Buffer.alloc(4 * numbers.length);
  for (const [index, number] of numbers.entries()) head.writeUInt32BE(number, 4 * index);
  return Buffer.concat([Buffer.from(type), head, payload]);
}

/** Text is sent as it is. */
export function eventFrame(sequence: number, event: object | string): Buffer {
  const json = Buffer.from(typeof event === 'string' ? event : JSON.stringify(event));
  return frame('2J', [sequence, json.length], json);
}

export function compressedFrame(frames: readonly Buffer[]): Buffer {
  const payload = deflateSync(Buffer.concat(frames));
  return frame('2C', [payload.length], payload);
}

export function windowOf(messages: readonly string[], { compressed = false, first = 1 } = {}): Buffer {
  const events = messages.map((message, index) => eventFrame(first + index, { message }));
  return Buffer.concat([frame('2W', [messages.length]), ...(compressed ? [compressedFrame(events)] : events)]);
}

/** Sends datagrams of 60 kB while this process reads nothing. A socket's buffer holds fewer than 150 of them. */
export function sendBurst(port: number, count: number): void {
  const script = `const socket = require('node:dgram').createSocket('udp4');
    const text = '<13>'.padEnd(60_000, 'x');
    const send = (left) => (left ? socket.send(text, ${port}, '127.0.0.1', () => send(left - 1)) : socket.close());
    send(${count});`;
  execFileSync(process.execPath, ['-e', script]);
}
