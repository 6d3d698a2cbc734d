/** Google Cloud Storage, against a mock of its documented behaviour. */
import { generateKeyPairSync } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { openObjectStore, parseObjectStoreLocation } from '../../../src/core/object-store/index.js';
import type { ObjectStore } from '../../../src/core/object-store/index.js';
import { listAll } from '../../../src/core/snapshot/common/listing.js';
import { nodeEnvironmentParts } from '../../../src/lib/platform/node-environment.js';
import { objectStoreContract } from '../../contracts/object-store.js';
import { gcsRefusal, MockGcs } from '../../support/mock-gcs.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const limits = { backoffMsMin: 1, backoffMsMax: 1, throttled: { attemptsMax: 9, minMs: 1, maxMs: 1 } };
const content = [Buffer.from('content')];

async function open(mock: MockGcs, url = mock.location('cluster/a'), credentials = ''): Promise<ObjectStore> {
  const variables = { ...mock.variables, GOOGLE_APPLICATION_CREDENTIALS: credentials };
  const location = parseObjectStoreLocation('repository', url, '/');
  const store = await openObjectStore(location, nodeEnvironmentParts, { gcs: { limits, variables } });
  onTestFinished(() => store.close());
  return store;
}

async function withStore(): Promise<{ mock: MockGcs; store: ObjectStore }> {
  const mock = await MockGcs.start();
  return { mock, store: await open(mock) };
}

const failure = (code: string, text: string): object => ({ code, message: expect.stringContaining(text) as string });

objectStoreContract('Google Cloud Storage', {
  async run(work) {
    const { mock, store } = await withStore();
    await work(store, () => open(mock));
  },
});

test('a long listing takes one request for each page', async () => {
  const { mock, store } = await withStore();
  mock.namesAPage = 1000;
  for (let at = 0; at < 3500; at++) mock.objects.set(`cluster/a/x/${at}`, { content: Buffer.alloc(0), crc32c: '' });
  let [requests, names] = [0, 0];
  for (let at = 0; at < 10; at++) mock.faults.push((handle) => (requests++, handle()));
  for await (const { name } of listAll(store, 'x/', {})) names += Number(name.startsWith('x/'));
  expect([names, requests]).toEqual([3500, 4]);
});

test.each([
  [false, false, [], []],
  [true, false, [undefined], []],
  [false, true, [1_736_294_400_000], [1_736_294_400_000]],
  [true, true, [undefined], [1_736_294_400_000]],
])(
  'with versions %s and soft delete %s, a deleted object is kept until %j, and once discarded %j',
  async (hasVersions, hasSoftDelete, before, after) => {
    const { mock, store } = await withStore();
    Object.assign(mock, { hasVersions, hasSoftDelete });
    for (const name of ['a/deleted', 'a/current', 'b/deleted']) await store.putIfAbsent(name, content);
    await store.delete(['a/deleted', 'b/deleted']);
    const versions = await store.oldVersions!('a/');
    expect(versions.map(({ keptUntilUnixMs }) => keptUntilUnixMs)).toEqual(before);
    for (const version of versions) await version.discard();
    expect((await store.oldVersions!('a/')).map(({ keptUntilUnixMs }) => keptUntilUnixMs)).toEqual(after);
    expect(await store.list('a/', { limit: 5 })).toMatchObject([{ name: 'a/current' }]);
  },
);

describe('answers', () => {
  test('an upload is sent again when it was damaged, throttled, or its answer was lost', async () => {
    const { mock, store } = await withStore();
    mock.faults.push(
      (handle, body) => (body.write('C', body.lastIndexOf('content')), handle()),
      ...Array.from({ length: 6 }, () => () => gcsRefusal(429, 'Too many changes of one object.')),
      (handle) => void handle(),
    );
    expect(await store.putIfAbsent('name', content)).toBe('exists');
    expect(String(mock.objects.get('cluster/a/name')?.content)).toBe('content');
  });

  test("a policy's refusal, with the status of a precondition, does not pass for an object that exists", async () => {
    const { mock, store } = await withStore();
    for (let attempt = 0; attempt < 5; attempt++)
      mock.faults.push(
        () => gcsRefusal(412, 'The request violates a constraint.', 'conditionNotMet'),
        (handle) => handle(),
      );
    await expect(store.putIfAbsent('name', content)).rejects.toMatchObject(failure('UNAVAILABLE', 'constraint'));
  });

  test('content that is not what was stored is corrupt, and a part must be the one asked for', async () => {
    const { mock, store } = await withStore();
    await store.putIfAbsent('name', content);
    mock.faults.push(() => ({ status: 200, body: 'content' }));
    await expect(store.get('name', { bytesMax: 9, offset: 2 })).rejects.toMatchObject(failure('INVALID', 'range'));
    mock.objects.get('cluster/a/name')!.content = Buffer.from('Content');
    await expect(store.get('name', { bytesMax: 9 })).rejects.toMatchObject(failure('CORRUPT', 'CRC-32C'));
  });

  test("a proxy's page is no empty list, and a list goes on behind an empty page", async () => {
    const { mock, store } = await withStore();
    await store.putIfAbsent('name', content);
    mock.faults.push(
      () => ({ status: 200, body: '<html>' }),
      () => ({ status: 200, body: { kind: 'storage#objects', nextPageToken: 'cluster/a/m' } }),
    );
    expect(await store.list('', { limit: 1 })).toMatchObject([{ name: 'name', bytes: 7 }]);
  });

  test('a missing bucket and a missing role say what to do', async () => {
    const { mock, store } = await withStore();
    await expect(open(mock, mock.location('a', 'other'))).rejects.toMatchObject(
      failure('INVALID', 'create the bucket'),
    );
    mock.faults.push(...[1, 2].map(() => () => gcsRefusal(403, 'No access.', 'forbidden')));
    await expect(store.delete(['name'])).rejects.toMatchObject(failure('DENIED', 'roles/storage.objectUser'));
  });
});

describe('credentials', () => {
  async function fileOf(key: object | string): Promise<string> {
    const file = path.join(await temporaryDirectory(), 'key.json');
    writeFileSync(file, typeof key === 'string' ? key : JSON.stringify(key));
    return file;
  }

  test('a token is kept until it is refused or about to end', async () => {
    const { mock, store } = await withStore();
    mock.tokens.clear();
    for (const name of ['a', 'b']) await store.putIfAbsent(name, content);
    expect(mock.tokens.size).toBe(1);
    mock.tokens.clear();
    mock.tokenSeconds = 30;
    for (const name of ['c', 'd']) await store.putIfAbsent(name, content);
    expect(mock.tokens.size).toBe(2);
  });

  test("a service account's key gets tokens, and its file can be replaced by a user's", async () => {
    const mock = await MockGcs.start();
    const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
    mock.publicKey = publicKey;
    const account = { type: 'service_account', client_email: 'logs@example.org', token_uri: mock.tokenUrl };
    const file = await fileOf({ ...account, private_key: privateKey.export({ type: 'pkcs8', format: 'pem' }) });
    const store = await open(mock, undefined, file);

    mock.publicKey = undefined;
    mock.tokens.clear();
    await expect(store.putIfAbsent('name', content)).rejects.toMatchObject(failure('DENIED', 'Invalid grant'));
    const user = { type: 'authorized_user', client_id: 'id', client_secret: 'secret', refresh_token: 'refresh' };
    writeFileSync(file, JSON.stringify({ ...user, token_uri: mock.tokenUrl }));
    expect(await store.putIfAbsent('name', content)).toBe('created');
  });

  test.each([
    ['{"private_key": hunter2}', 'it is not JSON'],
    [{ type: 'external_account' }, 'its type is external_account'],
    [{ type: 'service_account' }, 'it has no client_email'],
  ])('the file %j is refused, and not quoted', async (key, said) => {
    const error: unknown = await open(await MockGcs.start(), undefined, await fileOf(key)).catch(
      (error: unknown) => error,
    );
    expect(error).toMatchObject(failure('DENIED', said));
    expect(String(error)).not.toContain('hunter2');
  });
});

test.each([
  ['gs://Bucket/a', 'invalid bucket name'],
  ['gs://bucket/a?region=eu', 'there are endpoint'],
  ['gs://key:secret@bucket/a', 'holds credentials'],
])('the location %s is refused', (url, said) => {
  expect(() => parseObjectStoreLocation('repository', url, '/')).toThrow(said);
});
