/** {@link S3ObjectStore} against a bucket in memory that has the limits of stores other than Amazon's. */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { RandomStream } from '../../../cluster-sim/engine/random.js';
import type { Clock } from '../../../src/lib/base/ports/clock.js';
import { openObjectStore, type ObjectStore } from '../../../src/core/object-store/index.js';
import { defaultS3Limits } from '../../../src/core/object-store/s3-bucket.js';
import type { S3ObjectStore } from '../../../src/core/object-store/s3.js';
import { nodeEnvironmentParts } from '../../../src/lib/platform/node-environment.js';

interface Request {
  readonly operation: string;
  readonly key: string;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
  /** By the clock of the store under test. */
  readonly atMs: number;
}
type Answer = readonly [status: number, body?: string | Buffer];

const refusal = (status: number, code: string, more = ''): Answer => [
  status,
  `<Error><Code>${code}</Code><Message>refused</Message>${more}</Error>`,
];

beforeEach(() => {
  vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true');
  vi.stubEnv('AWS_REQUEST_CHECKSUM_CALCULATION', 'WHEN_SUPPORTED');
  return () => void vi.unstubAllEnvs();
});

/** Time passes only in the waits between attempts, and those take none: the limits under test are the real ones. */
function skippingClock(): Clock {
  const real = nodeEnvironmentParts.clock;
  let nowMs = 0;
  const skipping: Pick<Clock, 'monotonicMs' | 'setTimer'> = {
    monotonicMs: () => nowMs,
    setTimer(delayMs, callback) {
      if (delayMs > defaultS3Limits.throttled.maxMs) return real.setTimer(delayMs, callback);
      const dueMs = nowMs + delayMs;
      return real.setTimer(0, () => {
        nowMs = Math.max(nowMs, dueMs);
        callback();
      });
    },
  };
  return Object.assign(Object.create(real) as Clock, skipping);
}

function operationOf(method: string | undefined, query: URLSearchParams): string {
  if (query.has('delete')) return 'delete';
  if (query.has('uploads')) return method === 'POST' ? 'begin' : 'uploads';
  if (query.has('partNumber')) return 'part';
  if (query.has('uploadId')) return method === 'POST' ? 'complete' : 'abort';
  return String(method).toLowerCase();
}

class Bucket {
  readonly objects = new Map<string, Buffer>();
  readonly requests: Request[] = [];
  readonly #parts = new Map<string, Buffer>();

  /** Opens it as a node does, with the probe. `refuse` sees every request first. */
  async open(refuse: (request: Request) => Answer | undefined): Promise<ObjectStore> {
    const clock = skippingClock();
    const server = createServer((incoming, response) => {
      void buffer(incoming).then((body) => {
        const { pathname, searchParams } = new URL(incoming.url!, 'http://127.0.0.1');
        const operation = operationOf(incoming.method, searchParams);
        const key = /<Key>(.*?)<\/Key>/.exec(body.toString())?.[1] ?? pathname.slice('/bucket/'.length);
        const request = { operation, key, headers: incoming.headers, body, atMs: clock.monotonicMs() };
        this.requests.push(request);
        const [status, content] = refuse(request) ?? this.#answer(request, searchParams.get('uploadId') ?? '');
        response.writeHead(status, { etag: '"etag"' }).end(content);
      });
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => {
      server.closeAllConnections();
      server.close();
    });
    const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const store = await openObjectStore(
      { kind: 's3', bucket: 'bucket', prefix: '', region: 'auto', endpoint, pathStyle: true },
      { ...nodeEnvironmentParts, clock, random: new RandomStream(1, 's3') },
      { s3: { client: { credentials: { accessKeyId: 'key', secretAccessKey: 'secret' } } } },
    );
    onTestFinished(() => store.close());
    return store;
  }

  #answer({ operation, key, body }: Request, uploadId: string): Answer {
    switch (operation) {
      case 'begin':
        return [200, `<Result><UploadId>${this.requests.length}</UploadId></Result>`];
      case 'part':
        this.#parts.set(uploadId, body);
        return [200];
      case 'put':
      case 'complete':
        if (this.objects.has(key)) return refusal(412, 'PreconditionFailed');
        this.objects.set(key, this.#parts.get(uploadId) ?? body);
        return [200, '<Result></Result>'];
      case 'delete':
        this.objects.delete(key);
        return [200, '<DeleteResult></DeleteResult>'];
      case 'uploads': {
        const { key: begun } = this.requests.findLast((request) => request.operation === 'begin')!;
        return [200, `<Result><Upload><Key>${begun}</Key></Upload></Result>`];
      }
      case 'abort':
        return [204];
      default:
        return this.objects.has(key) ? [200, this.objects.get(key)!] : [404];
    }
  }
}

const hasChecksum = ({ headers, body }: Request): boolean =>
  /checksum/i.test(Object.keys(headers).join() + body.toString());

test('a put outlasts 40 s of SlowDown, and gives up when it goes on', async () => {
  let untilMs = 0;
  const bucket = new Bucket();
  const store = await bucket.open(({ atMs }) => (atMs < untilMs ? refusal(503, 'SlowDown') : undefined));
  untilMs = 40_000;
  expect(await store.putIfAbsent('name', [Uint8Array.of(1)])).toBe('created');
  untilMs = Infinity;
  await expect(store.putIfAbsent('other', [Uint8Array.of(1)])).rejects.toMatchObject({ code: 'UNAVAILABLE' });
  expect(bucket.requests.filter(({ key }) => key === 'other')).toHaveLength(9);
});

test('a store that takes one write a second to a name, as R2 does, passes the probe', async () => {
  const writtenMs = new Map<string, number>();
  let refused = 0;
  const bucket = new Bucket();
  await bucket.open(({ operation, key, atMs }) => {
    if (!['put', 'complete', 'delete'].includes(operation)) return undefined;
    if (atMs - (writtenMs.get(key) ?? -Infinity) >= 1000) return void writtenMs.set(key, atMs);
    refused++;
    return refusal(429, 'TooManyRequests');
  });
  expect(refused).toBeGreaterThan(0);
  expect(bucket.objects.size).toBe(0);
});

test.each([
  ['WHEN_SUPPORTED', ['begin', 'delete', 'part', 'put']],
  ['WHEN_REQUIRED', []],
])('with checksums %s they go with %j, and a deletion has a signed Content-MD5', async (setting, expected) => {
  vi.stubEnv('AWS_REQUEST_CHECKSUM_CALCULATION', setting);
  const bucket = new Bucket();
  await bucket.open(() => undefined);
  const writes = bucket.requests.filter(({ operation }) => operation !== 'get');
  expect([...new Set(writes.filter(hasChecksum).map(({ operation }) => operation))].sort()).toEqual(expected);
  const { headers, body } = bucket.requests.find(({ operation }) => operation === 'delete')!;
  expect(headers['content-md5']).toBe(createHash('md5').update(body).digest('base64'));
  expect(headers.authorization).toContain('content-md5');
});

test.each([
  ['put', '<Header>If-None-Match</Header>', ['put-if-absent']],
  ['put', '<Header>x-amz-checksum-crc32</Header>', ['WHEN_REQUIRED']],
  ['put', '<Header>x-amz-meta-other</Header>', []],
  ['put', '', ['put-if-absent', 'WHEN_REQUIRED']],
  ['delete', '', ['WHEN_REQUIRED']],
])('501 to a %s with %j points to %j', async (refused, more, expected) => {
  const error = await new Bucket()
    .open(({ operation }) => (operation === refused ? refusal(501, 'NotImplemented', more) : undefined))
    .catch((reason: unknown) => reason);
  expect(error).toMatchObject({ code: 'INVALID' });
  expect(['put-if-absent', 'WHEN_REQUIRED'].filter((advice) => String(error).includes(advice))).toEqual(expected);
});

test.each([
  ['begin', ['WHEN_REQUIRED']],
  ['head', []],
  ['complete', ['put-if-absent', 'WHEN_REQUIRED']],
])('a store with 501 to a %s gets whole objects, and an upload in parts points to %j', async (refused, expected) => {
  const bucket = new Bucket();
  const store = await bucket.open(({ operation }) =>
    operation === refused ? refusal(501, 'NotImplemented') : undefined,
  );
  expect(await store.putIfAbsent('large', [new Uint8Array(defaultS3Limits.partBytes + 1)])).toBe('created');
  expect(bucket.requests.at(-1)?.operation).toBe('put');
  const inParts = (store as S3ObjectStore).inParts();
  const error = await inParts.putIfAbsent('name', [Uint8Array.of(1)]).catch((reason: unknown) => reason);
  expect(error).toMatchObject({ code: 'INVALID' });
  expect(['put-if-absent', 'WHEN_REQUIRED'].filter((advice) => String(error).includes(advice))).toEqual(expected);
});

test.each([
  ['lists them', undefined, 'complete'],
  ['denies the list', refusal(403, 'AccessDenied'), 'complete'],
  ['finds none by their folder, as MinIO does', [200, '<Result></Result>'], 'put'],
  ['lacks the list', refusal(501, 'NotImplemented'), 'put'],
] as const)('unfinished uploads: a store that %s', async (_, answer, last) => {
  const bucket = new Bucket();
  const store = await bucket.open(({ operation }) => (operation === 'uploads' ? answer : undefined));
  expect(bucket.requests.at(-1)?.operation).toBe('abort');
  await store.putIfAbsent('large', [new Uint8Array(defaultS3Limits.partBytes + 1)]);
  expect(bucket.requests.at(-1)?.operation).toBe(last);
});
