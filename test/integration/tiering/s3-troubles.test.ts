/** Segments on their way into and out of a real S3 server, through a proxy that denies, hangs and throttles. */
import { once } from 'node:events';
import { readdirSync, writeFileSync } from 'node:fs';
import { createServer, request, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { describe, expect, onTestFinished, test } from 'vitest';
import { openObjectStore, parseObjectStoreLocation } from '../../../src/core/object-store/index.js';
import type { AttemptLimits } from '../../../src/core/object-store/attempts.js';
import { segmentObjectName } from '../../../src/core/snapshot/format/names.js';
import { nodeEnvironmentParts } from '../../../src/lib/platform/node-environment.js';
import { History } from '../../core/snapshot/history.js';
import { reasonOf, smallSnapshots } from '../../core/snapshot/support.js';
import { seededRandom } from '../../core/state-store/support.js';
import { S3Server, s3ServerBinary } from '../support/s3-server.js';

/** Answers whether it has dealt with the request. */
type Trouble = (incoming: IncomingMessage, response: ServerResponse) => boolean;

const refuse = (response: ServerResponse, status: number, code: string): boolean =>
  Boolean(response.writeHead(status).end(`<Error><Code>${code}</Code><Message>refused</Message></Error>`));
const isUpload = ({ method, url }: IncomingMessage): boolean => method === 'PUT' && url!.includes('/segments/');

async function troubled(segments: number, limits: Partial<AttemptLimits> = {}) {
  const server = await S3Server.start();
  const proxy: { trouble: Trouble } = { trouble: () => false };
  const listener = createServer((incoming, response) => {
    if (proxy.trouble(incoming, response)) return void incoming.resume();
    const { method, url: path, headers } = incoming;
    const passed = request({ host: '127.0.0.1', port: server.port, method, path, headers }, (answer) =>
      answer.pipe(response.writeHead(answer.statusCode!, answer.headers)),
    );
    incoming.pipe(passed.on('error', () => response.destroy()));
  });
  await once(listener.listen(0, '127.0.0.1'), 'listening');
  const endpoint = `http://127.0.0.1:${(listener.address() as AddressInfo).port}`;
  const url = server.repositoryUrl('logs').replace(server.endpoint, endpoint);
  const location = parseObjectStoreLocation('repository', url, '/');
  const store = await openObjectStore(location, nodeEnvironmentParts, { s3: { limits } });
  onTestFinished(async () => {
    await store.close();
    listener.closeAllConnections();
    listener.close();
  });
  const history = await History.of(segments, { localBytes: 1 });
  const archive = await history.repository.archive(1, {
    store,
    sizes: { ...smallSnapshots, bytesInFlightMax: 2 ** 20 },
  });
  return { proxy, history, archive, folder: server.pathOf(`logs/${archive.prefixes.segments}`) };
}

describe.skipIf(s3ServerBinary === undefined)('a repository on S3', () => {
  test('that denies every upload gets two requests for a segment at most, and none for most', async () => {
    const { proxy, history, archive } = await troubled(30);
    const denied: string[] = [];
    proxy.trouble = (incoming, response) =>
      isUpload(incoming) && denied.push(incoming.url!) > 0 && refuse(response, 403, 'InvalidAccessKeyId');
    await expect(history.write(archive)).rejects.toThrow('InvalidAccessKeyId');
    expect(new Set(denied).size).toBeLessThanOrEqual(2 * smallSnapshots.chunksInFlightMax);
    // The second one follows after the credentials were read again.
    for (const url of denied) expect(denied.filter((each) => each === url).length).toBeLessThanOrEqual(2);
  });

  test('that takes an upload and never answers fails the snapshot in time, and the next one succeeds', async () => {
    const { proxy, history, archive, folder } = await troubled(1, { attemptTimeoutMs: 3000, attemptsMax: 1 });
    const closed: Promise<unknown>[] = [];
    proxy.trouble = (incoming, response) => isUpload(incoming) && closed.push(once(response, 'close')) > 0;
    await expect(history.write(archive)).rejects.toThrow('there was no answer within');
    expect(await Promise.all(closed)).toHaveLength(1);
    expect(await archive.manifests()).toEqual([]);
    proxy.trouble = () => false;
    const { manifest } = await history.write(archive);
    expect(readdirSync(folder)).toEqual(manifest.segments.map(({ name }) => name));
  });

  test('that answers a mass deletion with SlowDown is asked less often, and the deletion finishes', async () => {
    const throttled = { attemptsMax: 4, minMs: 40, maxMs: 400 };
    const { proxy, history, archive, folder } = await troubled(1, { throttled });
    const { manifest } = await history.write(archive);
    const [kept, random] = [manifest.segments[0]!, seededRandom(1)];
    for (let id = 1000; id < 2100; id++)
      writeFileSync(folder + segmentObjectName({ ...kept, id }, manifest.lsn, random), 'x');
    const atMs: number[] = [];
    // The first collection runs out of attempts. After that, one request in three passes.
    proxy.trouble = ({ url }, response) =>
      url!.includes('?delete') &&
      (atMs.push(performance.now()) <= throttled.attemptsMax || atMs.length % 3 > 0) &&
      refuse(response, 503, 'SlowDown');
    expect(await reasonOf(history.repository.collectAll(archive, 1))).toBe('REPOSITORY_UNAVAILABLE');
    expect(atMs).toHaveLength(throttled.attemptsMax);
    // A busy machine only lengthens the waits.
    expect(atMs[3]! - atMs[2]!).toBeGreaterThan(throttled.minMs);
    await history.repository.collectAll(archive, 1);
    expect(readdirSync(folder)).toEqual([kept.name]);
    expect(atMs).toHaveLength(9);
  });
});
