import { createServer } from 'node:http2';
import type { ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { describe, expect, it } from 'vitest';
import { LogboomError } from '../../../src/lib/base/errors.js';
import type { PeerCallContext, CallMethod } from '../../../src/core/transport/index.js';
import { connectAll, isConnected, startNode, statusOf, until, type TestNode } from './support/nodes.js';

const echo: CallMethod = {
  kind: 'unary',
  access: 'members',
  requestBytesMax: 1 << 20,
  handle: async (request) => request,
};

/** Two nodes, of which the second serves the methods. */
async function pair(methods: Readonly<Record<string, CallMethod>>): Promise<[TestNode, TestNode]> {
  const [one, two] = [await startNode(1), await startNode(2)];
  for (const [name, method] of Object.entries(methods)) two.links.handle(name, method);
  connectAll([one, two]);
  await until(() => isConnected(one, two), 'the link');
  return [one, two];
}

const bytes = (length: number): Uint8Array => new Uint8Array(length).map((_, index) => index % 251);
const never = (): Promise<never> => new Promise(() => {});

describe('calls', () => {
  it('carry bytes of any size both ways, many at a time', async () => {
    const [one, two] = await pair({ echo });
    const sizes = [0, 1, 16_384, 100_000, 1 << 20];
    const answers = await Promise.all(sizes.map((size) => one.links.call(two.id, 'echo', bytes(size))));
    expect(answers.map((answer, index) => Buffer.compare(answer, bytes(sizes[index] ?? 0)))).toEqual(
      sizes.map(() => 0),
    );
    expect(statusOf(one, two).callsInFlight).toBe(0);
  });

  it('wait for the first attempt to connect', async () => {
    const [one, two] = [await startNode(1), await startNode(2)];
    two.links.handle('echo', echo);
    one.links.setPeer(two.id, two.address);
    expect(await one.links.call(two.id, 'echo', bytes(3))).toEqual(Buffer.from(bytes(3)));
  });

  it('may be repeated if the other node is starting, and lacks the method so far', async () => {
    const [one, two] = [await startNode(1), await startNode(2, { isStarting: true })];
    one.links.setPeer(two.id, two.address);
    await expect(one.links.call(two.id, 'echo', bytes(3))).rejects.toMatchObject({
      reason: 'NODE_UNREACHABLE',
      retryable: true,
      facts: { outcome: 'not-sent' },
    });
    two.links.handle('echo', echo);
    expect(await one.links.call(two.id, 'echo', bytes(3))).toEqual(Buffer.from(bytes(3)));
  });

  it('tell of a port that is none of links, as that of gRPC', async () => {
    const other = createServer();
    other.on('stream', (stream: ServerHttp2Stream) => {
      stream.respond({ ':status': 415 });
      stream.end();
    });
    await new Promise<void>((resolve) => other.listen(0, '127.0.0.1', resolve));
    const one = await startNode(1);
    const { port } = other.address() as AddressInfo;
    await expect(one.links.callAt({ host: '127.0.0.1', port }, 'echo', bytes(1))).rejects.toMatchObject({
      reason: 'NODE_UNREACHABLE',
      message: expect.stringMatching(/not a peer port \(HTTP status 415\); is it the gRPC port/) as string,
    });
    other.close();
  });

  it('bring back the errors of the handler', async () => {
    const full = new LogboomError('QUEUE_FULL', 'no room', { facts: { limit: 3 }, retryAfterMs: 20 });
    const method = (handle: () => Promise<never>): CallMethod => ({ ...echo, kind: 'unary', handle });
    const [one, two] = await pair({
      full: method(() => Promise.reject(full)),
      bug: method(() => Promise.reject(new Error('secret detail'))),
    });
    const call = (name: string): Promise<Uint8Array> => one.links.call(two.id, name, bytes(1));
    await expect(call('full')).rejects.toMatchObject({ reason: 'QUEUE_FULL', facts: { limit: 3 }, retryAfterMs: 20 });
    await expect(call('bug')).rejects.toMatchObject({
      reason: 'INTERNAL',
      message: expect.not.stringContaining('secret') as string,
    });
    await expect(call('nothing')).rejects.toMatchObject({ reason: 'UNIMPLEMENTED' });
    expect(isConnected(one, two)).toBe(true);
  });

  it('end at their deadline and when the caller gives up, and tell the handler', async () => {
    const ended: string[] = [];
    const hang = async (_request: Uint8Array, { signal }: PeerCallContext): Promise<never> => {
      signal.addEventListener('abort', () => ended.push((signal.reason as LogboomError).reason));
      return never();
    };
    const [one, two] = await pair({ hang: { ...echo, kind: 'unary', handle: hang } });
    await expect(one.links.call(two.id, 'hang', bytes(1), { timeoutMs: 50 })).rejects.toMatchObject({
      reason: 'DEADLINE_EXCEEDED',
    });
    await until(() => ended.length === 1, 'the handler to be told');
    const abort = new AbortController();
    const call = one.links.call(two.id, 'hang', bytes(1), { signal: abort.signal });
    setTimeout(() => abort.abort(), 30);
    await expect(call).rejects.toMatchObject({ reason: 'CANCELLED' });
    await until(() => ended.length === 2, 'the handler to be told');
    expect(ended[1]).toBe('CANCELLED');
    await expect(one.links.call(two.id, 'hang', bytes(1), { signal: AbortSignal.abort() })).rejects.toMatchObject({
      reason: 'CANCELLED',
    });
  });

  it('that give up in thousands leave the session alive', async () => {
    const [one, two] = await pair({ echo, hang: { ...echo, kind: 'unary', handle: never } });
    const abort = new AbortController();
    const calls = Array.from({ length: 3000 }, () =>
      one.links.call(two.id, 'hang', bytes(1), { signal: abort.signal }),
    );
    const settled = Promise.allSettled(calls);
    abort.abort();
    await settled;
    expect(await one.links.call(two.id, 'echo', bytes(3))).toHaveLength(3);
    expect(one.losses).toEqual([]);
  });

  it('refuse requests and answers above their limits', async () => {
    const [one, two] = await pair({ echo });
    const request = bytes((1 << 20) + 1);
    await expect(one.links.call(two.id, 'echo', request)).rejects.toMatchObject({ reason: 'MESSAGE_TOO_LARGE' });
    const options = { responseBytesMax: 99 };
    await expect(one.links.call(two.id, 'echo', bytes(100), options)).rejects.toMatchObject({
      reason: 'MESSAGE_TOO_LARGE',
    });
    expect(await one.links.call(two.id, 'echo', bytes(99), options)).toHaveLength(99);
  });

  it('end with an unknown outcome when the other node goes', async () => {
    const [one, two] = await pair({ hang: { ...echo, kind: 'unary', handle: never } });
    const call = one.links.call(two.id, 'hang', bytes(1));
    const refused = expect(call).rejects.toMatchObject({
      reason: expect.stringMatching(/^(SHUTTING_DOWN|NODE_UNREACHABLE)$/) as string,
    });
    setTimeout(() => void two.links.stop(), 50);
    await refused;
  });
});

describe('calls before membership', () => {
  it('reach open methods by address alone, and no others', async () => {
    const stranger = await startNode(1, { identity: { nodeId: undefined, clusterId: undefined } });
    const two = await startNode(2, { admit: () => new LogboomError('NODE_MISMATCH', 'nobody') });
    let seen: string | undefined;
    const probe = async (_: Uint8Array, { hello }: PeerCallContext): Promise<Uint8Array> => {
      seen = `${hello.incarnation} ${hello.clusterId}`;
      return bytes(2);
    };
    two.links.handle('probe', { kind: 'unary', access: 'open', requestBytesMax: 100, handle: probe });
    two.links.handle('echo', echo);
    expect(await stranger.links.callAt(two.address, 'probe', bytes(1))).toHaveLength(2);
    expect(seen).toBe('i1 undefined');
    await expect(stranger.links.callAt(two.address, 'echo', bytes(1))).rejects.toMatchObject({
      reason: 'CLUSTER_MISMATCH',
    });
    await expect(stranger.links.callAt({ host: '127.0.0.1', port: 1 }, 'probe', bytes(1))).rejects.toMatchObject({
      reason: 'NODE_UNREACHABLE',
      facts: { outcome: 'not-sent' },
    });
  });
});
