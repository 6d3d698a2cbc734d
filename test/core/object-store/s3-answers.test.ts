/** {@link S3ObjectStore} against answers that a well-behaved server does not give. */
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { createServer as createTlsServer } from 'node:tls';
import { expect, onTestFinished, test, vi } from 'vitest';
import {
  isObjectStoreError,
  openObjectStore,
  type ObjectStoreErrorCode,
} from '../../../src/core/object-store/index.js';
import type { S3Location } from '../../../src/core/object-store/location.js';
import { defaultS3Limits } from '../../../src/core/object-store/s3-bucket.js';
import { S3ObjectStore } from '../../../src/core/object-store/s3.js';
import { nodeEnvironmentParts } from '../../../src/lib/platform/node-environment.js';
import { TestAuthority } from '../../support/certificates.js';

interface Answer {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
  /** Without a length. */
  readonly isChunked?: boolean;
}

const options = {
  limits: { attemptsMax: 3, backoffMsMin: 1, backoffMsMax: 5, throttled: { attemptsMax: 4, minMs: 1, maxMs: 5 } },
  client: { credentials: { accessKeyId: 'key', secretAccessKey: 'secret' } },
};

/** A server that answers as told, and counts. */
async function serve(
  answer: (request: IncomingMessage, count: number) => Answer,
): Promise<{ readonly location: S3Location; readonly store: S3ObjectStore; readonly requests: string[] }> {
  const requests: string[] = [];
  const server = createServer((request, response) => {
    request.resume();
    request.on('end', () => {
      requests.push(`${request.method} ${request.url}`);
      const { status, headers = {}, body = '', isChunked = false } = answer(request, requests.length);
      response.writeHead(status, { ...(isChunked ? {} : { 'content-length': Buffer.byteLength(body) }), ...headers });
      if (isChunked) response.flushHeaders();
      response.end(request.method === 'HEAD' ? undefined : body);
    });
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const location: S3Location = {
    kind: 's3',
    bucket: 'bucket',
    prefix: 'prefix',
    region: 'us-east-1',
    endpoint: `http://127.0.0.1:${port}`,
    pathStyle: true,
  };
  const store = new S3ObjectStore({ location, ...nodeEnvironmentParts, ...options });
  onTestFinished(async () => {
    await store.close();
    server.closeAllConnections();
    server.close();
  });
  return { location, store, requests };
}

const failure = (status: number, code: string, message = 'so says the store'): Answer => ({
  status,
  headers: { 'content-type': 'application/xml' },
  body: `<?xml version="1.0"?><Error><Code>${code}</Code><Message>${message}</Message></Error>`,
});

async function expectCode(work: Promise<unknown>, code: ObjectStoreErrorCode, ...messages: string[]): Promise<void> {
  const error: unknown = await work.then(
    (result) => `no error but ${JSON.stringify(result)}`,
    (reason: unknown) => reason,
  );
  expect(isObjectStoreError(error, code), `expected ${code}, got ${String(error)}`).toBe(true);
  for (const message of messages) expect((error as Error).message).toContain(message);
}

test.each([
  [403, 'AccessDenied', 'DENIED', 1, 'AccessDenied'],
  [403, 'InvalidAccessKeyId', 'DENIED', 2, 'InvalidAccessKeyId'],
  [400, 'ExpiredToken', 'DENIED', 2, 'ExpiredToken'],
  [403, 'SomethingNew', 'DENIED', 1, 'SomethingNew'],
  [403, 'InvalidObjectState', 'NEEDS_RESTORE', 1, 'archive class'],
  [404, 'NoSuchBucket', 'INVALID', 1, 'create the bucket first, or correct its name'],
  [404, 'SomethingElse', 'INVALID', 1, 'SomethingElse'],
  [400, 'AuthorizationHeaderMalformed', 'INVALID', 1, 'parameter `region`'],
  [301, 'PermanentRedirect', 'INVALID', 1, 'parameter `region`'],
  [501, 'NotImplemented', 'INVALID', 1, 'If-None-Match'],
  [400, 'QuotaExceeded', 'FULL', 1, 'QuotaExceeded'],
  [507, 'Whatever', 'FULL', 1, 'HTTP 507'],
  [503, 'SlowDown', 'UNAVAILABLE', 4, 'SlowDown'],
  [500, 'InternalError', 'UNAVAILABLE', 3, 'InternalError'],
  [429, 'TooMany', 'UNAVAILABLE', 4, 'HTTP 429'],
  [409, 'ConditionalRequestConflict', 'UNAVAILABLE', 3, 'ConditionalRequestConflict'],
  [403, 'RequestTimeTooSkewed', 'DENIED', 3, 'the clocks of this machine'],
] as const)('%i %s is %s after %i requests', async (status, code, meaning, attempts, words) => {
  const { store, requests } = await serve(() => failure(status, code));
  await expectCode(
    store.putIfAbsent('name', [Uint8Array.of(1)]),
    meaning,
    's3://bucket/prefix',
    'name',
    words,
    'so says the store',
  );
  expect(requests).toEqual(Array.from({ length: attempts }, () => 'PUT /bucket/prefix/name?x-id=PutObject'));
});

/** The store at the same address, with the other scheme. */
function storeAt(location: S3Location, endpoint: string): S3ObjectStore {
  const store = new S3ObjectStore({ location: { ...location, endpoint }, ...nodeEnvironmentParts, ...options });
  onTestFinished(() => store.close());
  return store;
}

test('https:// for a store that speaks plain HTTP is named', async () => {
  const { location } = await serve(() => ({ status: 200 }));
  const store = storeAt(location, location.endpoint!.replace('http:', 'https:'));
  await expectCode(store.get('name', { bytesMax: 1 }), 'UNAVAILABLE', 'use http:// for its endpoint');
});

test('http:// for a store that speaks TLS is named, whether it hangs up or answers', async () => {
  const advice = 'use https:// for its endpoint';
  for (const body of [
    'Client sent an HTTP request to an HTTPS server.\n',
    '<html><body>Bad Request<hr></body></html>',
  ]) {
    const { store } = await serve(() => ({ status: 400, body }));
    await expectCode(store.get('name', { bytesMax: 1 }), 'INVALID', advice);
  }

  const { location, store } = await serve(() => failure(400, 'InvalidArgument'));
  await expect(store.get('name', { bytesMax: 1 })).rejects.not.toThrow(advice);

  const { certificate: cert, key } = new TestAuthority().issue('store');
  const server = createTlsServer({ cert, key }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const plain = storeAt(location, `http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  await expectCode(plain.get('name', { bytesMax: 1 }), 'UNAVAILABLE', advice);
});

test('credentials that were replaced in their file are read again', async () => {
  const directory = await mkdtemp(`${tmpdir()}/logboom-credentials-`);
  onTestFinished(() => rm(directory, { recursive: true, force: true }));
  const file = `${directory}/credentials`;
  const write = (key: string): Promise<void> =>
    writeFile(file, `[default]\naws_access_key_id = ${key}\naws_secret_access_key = secret\n`);
  for (const name of ['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY', 'AWS_PROFILE']) vi.stubEnv(name, undefined);
  vi.stubEnv('AWS_SHARED_CREDENTIALS_FILE', file);
  vi.stubEnv('AWS_CONFIG_FILE', `${directory}/none`);
  onTestFinished(() => void vi.unstubAllEnvs());
  let valid = 'first';
  const { location } = await serve(({ headers }) =>
    headers.authorization?.includes(`Credential=${valid}/`) === true
      ? { status: 200 }
      : failure(403, 'InvalidAccessKeyId'),
  );
  const store = new S3ObjectStore({ location, ...nodeEnvironmentParts, limits: options.limits });
  onTestFinished(() => store.close());
  for (valid of ['first', 'second', 'third']) {
    await write(valid);
    expect(await store.putIfAbsent('name', [Uint8Array.of(1)])).toBe('created');
  }
  valid = 'fourth';
  await expectCode(store.putIfAbsent('name', [Uint8Array.of(1)]), 'DENIED', 'InvalidAccessKeyId');
});

test('what passes is tried again', async () => {
  const { store, requests } = await serve((_, count) => (count < 3 ? failure(503, 'SlowDown') : { status: 200 }));
  expect(await store.putIfAbsent('name', [Uint8Array.of(1)])).toBe('created');
  expect(requests).toHaveLength(3);
});

/** Whole seconds, as in the header. */
const hoursFromNow = (hours: number): string => new Date(Date.now() + hours * 3_600_000).toUTCString();

test.each([5, -5])('a HEAD refused by a store whose clock is %i h off is sent again with its time', async (hours) => {
  const dates: string[] = [];
  const { store } = await serve((request, count) => {
    dates.push(String(request.headers['x-amz-date']));
    return { status: count === 1 ? 403 : 200, headers: { date: hoursFromNow(hours) } };
  });
  expect(await store.inParts().putIfAbsent('name', [Uint8Array.of(1)])).toBe('exists');
  const [first, second] = dates.map((date) => Date.parse(date.replace(/(....)(..)(..T..)(..)/, '$1-$2-$3:$4:')));
  expect(dates).toHaveLength(2);
  expect(Math.abs(second! - first! - hours * 3_600_000)).toBeLessThan(60_000);
});

test.each([
  ['the right time', 1, () => hoursFromNow(0)],
  ['another time each time', 3, (count: number) => hoursFromNow(count)],
])('a HEAD that is refused with %s is DENIED after %i requests', async (_, attempts, date) => {
  const { store, requests } = await serve((_request, count) => ({ status: 403, headers: { date: date(count) } }));
  await expectCode(store.inParts().putIfAbsent('name', [Uint8Array.of(1)]), 'DENIED', 'look for name');
  expect(requests).toEqual(Array.from({ length: attempts }, () => 'HEAD /bucket/prefix/name'));
});

test('an object that arrives damaged is got again, and is CORRUPT when it stays so', async () => {
  const body = 'hello';
  const headers = { 'x-amz-meta-logboom-crc32': '3610a686' };
  const once = await serve((_, count) => ({ status: 200, headers, body: count === 1 ? 'hellp' : body }));
  expect(Buffer.from(await once.store.get('name', { bytesMax: 10 })).toString()).toBe(body);
  expect(once.requests).toHaveLength(2);
  const always = await serve(() => ({ status: 200, headers, body: 'hellp' }));
  await expectCode(always.store.get('name', { bytesMax: 10 }), 'CORRUPT', 'name', '3610a686');
  expect(always.requests).toHaveLength(3);
  // One that another tool has put there.
  const foreign = await serve(() => ({ status: 200, body: 'hellp' }));
  expect(await foreign.store.get('name', { bytesMax: 10 })).toHaveLength(5);
});

test('an object that is too large is not read, whatever it says of its length', async () => {
  const declared = await serve(() => ({ status: 200, body: 'x'.repeat(100) }));
  await expectCode(declared.store.get('name', { bytesMax: 99 }), 'TOO_LARGE', 'name');
  expect(declared.requests).toHaveLength(1);
  const chunked = await serve(() => ({ status: 200, body: 'x'.repeat(100), isChunked: true }));
  await expectCode(chunked.store.get('name', { bytesMax: 99 }), 'TOO_LARGE', 'name');
  expect(await chunked.store.get('name', { bytesMax: 100 })).toHaveLength(100);
});

test('a store that ignores the condition is refused, with the reason', async () => {
  const { location } = await serve((request) =>
    request.method === 'POST'
      ? { status: 200, body: '<DeleteResult></DeleteResult>' }
      : { status: 200, ...(request.method === 'GET' ? { body: '\u0001' } : {}) },
  );
  await expectCode(
    openObjectStore(location, nodeEnvironmentParts, { s3: options }),
    'INVALID',
    's3://bucket/prefix lacks put-if-absent',
    '4 of 4',
  );
});

test('a store that ignores the condition of uploads in parts only gets whole objects', async () => {
  const objects = new Set<string>();
  const { location } = await serve((request) => {
    const [path = '', query = ''] = (request.url ?? '').split('?');
    const xml = { 'content-type': 'application/xml' };
    if (request.method === 'HEAD') return { status: 404 };
    if (request.method === 'GET') return { status: 200, body: '\u0001' };
    if (request.method === 'PUT' && query.includes('partNumber')) return { status: 200, headers: { etag: '"part"' } };
    if (request.method === 'PUT' && objects.has(path)) return failure(412, 'PreconditionFailed');
    if (request.method === 'PUT') {
      objects.add(path);
      return { status: 200 };
    }
    if (query.includes('uploads'))
      return {
        status: 200,
        headers: xml,
        body: '<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>',
      };
    if (query.includes('uploadId'))
      return { status: 200, headers: xml, body: '<CompleteMultipartUploadResult></CompleteMultipartUploadResult>' };
    return { status: 200, headers: xml, body: '<DeleteResult></DeleteResult>' };
  });
  const store = await openObjectStore(location, nodeEnvironmentParts, { s3: options });
  onTestFinished(() => store.close());
  const large = [new Uint8Array(defaultS3Limits.partBytes + 1)];
  expect([await store.putIfAbsent('large', large), await store.putIfAbsent('large', large)]).toEqual([
    'created',
    'exists',
  ]);
});

test('an upload in parts that met another one begins anew, and is aborted each time', async () => {
  let completions = 0;
  const { store, requests } = await serve((request) => {
    const query = request.url ?? '';
    const headers = { 'content-type': 'application/xml' };
    if (request.method === 'HEAD') return { status: 404 };
    if (request.method === 'DELETE') return { status: 204 };
    if (request.method === 'PUT') return { status: 200, headers: { etag: '"part"' } };
    if (query.includes('uploads'))
      return {
        status: 200,
        headers,
        body: '<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>',
      };
    if (++completions < 3) return failure(409, 'ConditionalRequestConflict');
    return { status: 200, headers, body: '<CompleteMultipartUploadResult></CompleteMultipartUploadResult>' };
  });
  expect(await store.inParts().putIfAbsent('name', [Uint8Array.of(1)])).toBe('created');
  expect(requests.filter((request) => request.startsWith('DELETE'))).toHaveLength(2);
  expect(completions).toBe(3);
});

test('a deletion that is refused for one name is told', async () => {
  const { store } = await serve(() => ({
    status: 200,
    headers: { 'content-type': 'application/xml' },
    body:
      '<DeleteResult><Error><Key>prefix/absent</Key><Code>NoSuchKey</Code></Error>' +
      '<Error><Key>prefix/kept</Key><Code>AccessDenied</Code><Message>it is locked</Message></Error></DeleteResult>',
  }));
  await expectCode(store.delete(['absent', 'kept']), 'DENIED', 'prefix/kept', 'it is locked');
});

test('a list leaves out what is no object of ours, and fills up from further pages', async () => {
  const { store, requests } = await serve((_, count) => ({
    status: 200,
    headers: { 'content-type': 'application/xml' },
    body:
      '<ListBucketResult>' +
      (count === 1 ? '<IsTruncated>true</IsTruncated><NextContinuationToken>more</NextContinuationToken>' : '') +
      `<Contents><Key>prefix/folder/</Key><Size>0</Size></Contents>` +
      `<Contents><Key>prefix/name-${count}</Key><Size>7</Size><LastModified>2026-01-01T00:00:00Z</LastModified></Contents>` +
      '</ListBucketResult>',
  }));
  const entries = await store.list('na', { limit: 2, after: 'name' });
  const modifiedUnixMs = Date.UTC(2026, 0, 1);
  expect(entries).toEqual([
    { name: 'name-1', bytes: 7, modifiedUnixMs },
    { name: 'name-2', bytes: 7, modifiedUnixMs },
  ]);
  expect(requests[0]).toContain('start-after=prefix%2Fname');
  expect(requests[1]).toContain('continuation-token=more');
  expect(requests).toHaveLength(2);
});

const xmlAnswer = (body: string): Answer => ({ status: 200, headers: { 'content-type': 'application/xml' }, body });

test('a listing marks the objects that must be restored before a read', async () => {
  const contents = ['STANDARD', 'GLACIER_IR', 'GLACIER', 'DEEP_ARCHIVE'].map(
    (name) => `<Contents><Key>prefix/${name}</Key><StorageClass>${name}</StorageClass></Contents>`,
  );
  const { store } = await serve(() => xmlAnswer(`<ListBucketResult>${contents.join('')}</ListBucketResult>`));
  const entries = await store.list('', { limit: 10 });
  expect(entries.filter(({ needsRestore }) => needsRestore).map(({ name }) => name)).toEqual([
    'GLACIER',
    'DEEP_ARCHIVE',
  ]);
});

test('the old versions are those of all pages that are not current, and the markers that hide nothing', async () => {
  const entry = (tag: string, id: string, isLatest: boolean, name = 'b'): string =>
    `<${tag}><Key>prefix/a/${name}</Key><VersionId>${id}</VersionId><IsLatest>${isLatest}</IsLatest></${tag}>`;
  const more =
    '<IsTruncated>true</IsTruncated><NextKeyMarker>k</NextKeyMarker><NextVersionIdMarker>v</NextVersionIdMarker>';
  const { store, requests } = await serve(({ method, url = '' }) => {
    if (method === 'DELETE') return failure(404, 'NoSuchVersion');
    if (url.includes('other')) return failure(501, 'NotImplemented');
    const page = url.includes('version-id-marker=v')
      ? entry('DeleteMarker', '2', false) + entry('Version', '1', false) + entry('DeleteMarker', '5', true, 'c')
      : more + entry('Version', '4', true) + entry('Version', '3', false);
    return xmlAnswer(`<ListVersionsResult>${page}</ListVersionsResult>`);
  });
  for (const version of await store.oldVersions('a/')) await version.discard();
  expect(requests.flatMap((request) => /^DELETE .*versionId=(\d)/.exec(request)?.[1] ?? [])).toEqual(['3', '1', '5']);
  expect(await store.oldVersions('other/')).toEqual([]);
});
