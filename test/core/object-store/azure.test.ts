/** What Azurite cannot show, with scripted answers. integration/third-party/stores/azure.test.ts has the contract and the signatures. */
import { once } from 'node:events';
import { rm, writeFile } from 'node:fs/promises';
import { createServer, type IncomingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { inspect } from 'node:util';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { Variables } from '../../../src/core/object-store/access-tokens.js';
import { azureAccess } from '../../../src/core/object-store/azure-credentials.js';
import { HttpClient } from '../../../src/core/object-store/http.js';
import { openObjectStore, parseObjectStoreLocation } from '../../../src/core/object-store/index.js';
import { nodeEnvironmentParts } from '../../../src/lib/platform/node-environment.js';
import { requireAllowed } from '../../../src/services/export/locations/allowed.js';
import { runHere } from '../../cli/command-runner.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

interface Answer {
  readonly status: number;
  readonly headers?: Record<string, string>;
  readonly body?: string;
}

const limits = { backoffMsMin: 1, backoffMsMax: 1, throttled: { attemptsMax: 9, minMs: 1, maxMs: 1 } };
const content = [Buffer.from('content')];
const created: Answer = { status: 201 };
const parse = (url: string) => parseObjectStoreLocation('repository', url, '/');
const refusal = (status: number, code: string): Answer => ({
  status,
  body: `<Error><Code>${code}</Code><Message>The signature was hunter2.</Message></Error>`,
});
const blob = (name: string, more = ''): string =>
  `<Blob><Name>p/${name}</Name>${more}<Properties><Content-Length>7</Content-Length></Properties></Blob>`;
const page = (blobs: string[], marker = ''): Answer => ({
  status: 200,
  body: `\uFEFF<EnumerationResults><Blobs>${blobs.join('')}</Blobs><NextMarker>${marker}</NextMarker></EnumerationResults>`,
});

/** Gives the answers in turn, and then the last one again and again. */
async function scripted(answers: readonly Answer[]) {
  const requests: { line: string; query: object; headers: IncomingHttpHeaders; form: URLSearchParams }[] = [];
  const server = createServer((request, response) => {
    void text(request).then((sent) => {
      const { status, headers, body } = answers[requests.length] ?? answers.at(-1)!;
      const { pathname, searchParams } = new URL(request.url!, 'http://127.0.0.1');
      const [line, query] = [`${request.method} ${pathname}`, Object.fromEntries(searchParams)];
      requests.push({ line, query, headers: request.headers, form: new URLSearchParams(sent) });
      response.writeHead(status, headers).end(body);
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, requests };
}

async function open(
  answers: Answer[],
  variables: Variables = { AZURE_STORAGE_SAS_TOKEN: '?sig=hunter2\n' },
  withoutProbe = true,
) {
  const { url, requests } = await scripted(answers);
  const location = parse(`azure://account/logs/p?endpoint=${url}`);
  const store = await openObjectStore(location, nodeEnvironmentParts, { withoutProbe, azure: { limits, variables } });
  onTestFinished(() => store.close());
  return { store, requests };
}

async function expectFailure(work: Promise<unknown>, code: string, said: string): Promise<void> {
  await expect(work).rejects.toMatchObject({ code, message: expect.stringContaining(said) as string });
  expect(await work.catch(inspect)).not.toContain('hunter2');
}

describe('answers', () => {
  test.each([refusal(409, 'BlobAlreadyExists'), refusal(412, 'ConditionNotMet')])(
    'an upload that was damaged, throttled or taken by a proxy is sent again, and $status means that it exists',
    async (last) => {
      const busy = Array.from({ length: 6 }, () => refusal(503, 'ServerBusy'));
      const { store, requests } = await open([refusal(400, 'Md5Mismatch'), ...busy, { status: 200 }, last]);
      expect(await store.putIfAbsent('name', content)).toBe('exists');
      const headers = { 'if-none-match': '*', 'content-md5': 'mgNkuembtIDdJeHwKEyFVQ==' };
      expect(requests[8]).toMatchObject({ line: 'PUT /logs/p/name', query: { sig: 'hunter2' }, headers });
    },
  );

  test.each([
    [409, 'ContainerBeingDeleted', 'UNAVAILABLE', 'ContainerBeingDeleted'],
    [412, 'LeaseIdMissing', 'DENIED', 'a lease'],
    [409, 'BlobArchived', 'NEEDS_RESTORE', 'rehydrate'],
    [404, 'ContainerNotFound', 'INVALID', 'create the container'],
    [404, '', 'INVALID', 'endpoint'],
    [403, 'AuthenticationFailed', 'DENIED', 'clock'],
    [403, 'AuthorizationPermissionMismatch', 'DENIED', 'Storage Blob Data Contributor'],
  ])('%i %s passes neither for an object that exists nor for a missing one', async (status, given, code, said) => {
    const { store } = await open([refusal(status, given)]);
    await expectFailure(store.putIfAbsent('name', content), code, said);
    await expectFailure(store.get('name', { bytesMax: 9 }), code, said);
    await expectFailure(store.delete(['name']), code, said);
  });

  test('content that is not what was stored is corrupt', async () => {
    const { store } = await open([
      { status: 200, headers: { 'content-md5': 'mgNkuembtIDdJeHwKEyFVQ==' }, body: 'Content' },
    ]);
    await expectFailure(store.get('name', { bytesMax: 9 }), 'CORRUPT', 'MD5');
  });

  test("a proxy's page is no empty list, and a list goes on behind an empty page", async () => {
    const blobs = [blob('a'), blob('a b'), blob('b', '<AccessTier>Archive</AccessTier>')];
    const { store, requests } = await open([{ status: 200, body: '<html>' }, page([], '2!&amp;'), page(blobs, 'more')]);
    expect(await store.list('', { after: 'a', limit: 1 })).toMatchObject([{ name: 'b', bytes: 7, needsRestore: true }]);
    expect(requests.slice(1)).toMatchObject([{ query: { startFrom: 'p/a' } }, { query: { marker: '2!&' } }]);
  });

  test('an account with a hierarchical namespace fails the probe', async () => {
    const [exists, read] = [refusal(409, 'BlobAlreadyExists'), { status: 200, body: '1' }];
    const folder = page([blob('logboom-probe', '<ResourceType>directory</ResourceType>')]);
    const answers = [exists, exists, exists, exists, read, exists, read, { status: 202 }, folder];
    await expectFailure(open(answers, undefined, false), 'INVALID', 'hierarchical namespace');
  });

  test('old versions are deleted by their id, current ones never, and soft delete tells its end', async () => {
    const versionid = '2026-03-01T00:00:00.0000001Z';
    const version = `<VersionId>${versionid}</VersionId>`;
    const blobs = [
      blob('a/current', `${version}<IsCurrentVersion>true</IsCurrentVersion>`),
      blob('a/current', `<Snapshot>${versionid}</Snapshot>${version}`),
      blob('a/old', version),
      blob('a/plain'),
      blob('a/soft', `${version}<Deleted>true</Deleted><RemainingRetentionDays>6</RemainingRetentionDays>`),
    ];
    const { store, requests } = await open([page(blobs), { status: 202 }]);
    const found = await store.oldVersions!('a/');
    const days = found.map(({ name, keptUntilUnixMs: until }) => [
      name,
      until && Math.round((until - Date.now()) / 86_400_000),
    ]);
    expect(days).toEqual([
      ['a/old', undefined],
      ['a/soft', 7],
    ]);
    for (const each of found) await each.discard();
    expect(requests.slice(1)).toMatchObject([{ line: 'DELETE /logs/p/a/old', query: { versionid } }]);
  });
});

describe('credentials', () => {
  test("a workload identity's token is kept until it is about to end or is refused, and each renewal reads the file", async () => {
    const token = (name: string, seconds: number): Answer => ({
      status: 200,
      body: JSON.stringify({ access_token: name, expires_in: seconds }),
    });
    const unknown = { status: 400, body: '{"error_description": "No such federated identity."}' };
    const authority = await scripted([token('a', 30), token('b', 3600), token('c', 30), unknown]);
    const file = `${await temporaryDirectory()}/token`;
    const { store, requests } = await open(
      [created, created, created, refusal(401, 'InvalidAuthenticationInfo'), created],
      {
        AZURE_FEDERATED_TOKEN_FILE: file,
        AZURE_TENANT_ID: 'tenant',
        AZURE_CLIENT_ID: 'client',
        AZURE_AUTHORITY_HOST: `${authority.url}/`,
      },
    );
    for (const assertion of ['one', 'two', 'unused', 'hunter2']) {
      await writeFile(file, `${assertion}\n`);
      expect(await store.putIfAbsent('name', content)).toBe('created');
    }
    expect(requests.map(({ headers }) => headers.authorization)).toEqual(
      ['a', 'b', 'b', 'b', 'c'].map((name) => `Bearer ${name}`),
    );
    expect(
      authority.requests.map(({ line, form }) => [line, form.get('client_id'), form.get('client_assertion')]),
    ).toEqual(['one', 'two', 'hunter2'].map((assertion) => ['POST /tenant/oauth2/v2.0/token', 'client', assertion]));
    await expectFailure(store.delete(['name']), 'DENIED', 'No such federated identity');
    await rm(file);
    await expectFailure(store.delete(['name']), 'DENIED', 'AZURE_FEDERATED_TOKEN_FILE');
  });

  test.each([
    [{}, 'no credentials'],
    [{ AZURE_STORAGE_ACCOUNT: 'other', AZURE_STORAGE_KEY: 'hunter2' }, 'no credentials'],
    [{ AZURE_STORAGE_KEY: '"hunter2"' }, 'not base64'],
    [{ AZURE_STORAGE_SAS_TOKEN: 'sv=hunter2' }, 'in quotes'],
    [{ AZURE_STORAGE_CONNECTION_STRING: 'hunter2' }, 'needs AccountName'],
    [{ AZURE_STORAGE_CONNECTION_STRING: 'BlobEndpoint=hunter2;AccountKey=hunter2' }, 'URL'],
    [{ AZURE_STORAGE_CONNECTION_STRING: 'BlobEndpoint=http://127.0.0.1/other;AccountKey=hunter2' }, 'no credentials'],
  ])('%j is refused, and not quoted', async (variables, said) => {
    await expectFailure(open([created], variables), 'DENIED', said);
  });

  test.each([
    ['AccountName=other;AccountKey=a2V5;EndpointSuffix=example.org', 'https://account.blob.core.windows.net'],
    ['AccountName=account;AccountKey=a2V5;EndpointSuffix=example.org', 'https://account.blob.example.org'],
    ['BlobEndpoint=https://account.z1.example.org/;SharedAccessSignature=sig=a', 'https://account.z1.example.org'],
  ])('with %s the endpoint is %s', (connection, endpoint) => {
    const variables = { AZURE_STORAGE_CONNECTION_STRING: connection, AZURE_STORAGE_KEY: 'a2V5' };
    const location = { kind: 'azure', account: 'account', container: 'logs', prefix: '' } as const;
    expect(azureAccess(location, new HttpClient(), { ...nodeEnvironmentParts, variables }).endpoint).toBe(endpoint);
  });
});

test.each([
  ['azure://account', 'needs a container'],
  ['azure://account/a--b', 'needs a container'],
  ['azure://my-container/prefix', 'invalid account name'],
  ['azure://account/logs?endpoint=http://127.0.0.1/other', 'parameter endpoint'],
  ['azure://account/logs?endpoint=http://127.0.0.1/%3Fsig%3Dhunter2', 'parameter endpoint'],
  ['azure://account/logs?sv=1&sig=hunter2', 'AZURE_STORAGE_SAS_TOKEN'],
  ['AccountName=account;AccountKey=hunter2', 'AZURE_STORAGE_CONNECTION_STRING'],
])('the location %s is refused, and no secret is repeated', async (url, said) => {
  expect(() => parse(url)).toThrow(said);
  for (const command of ['verify', 'restore']) {
    const result = await runHere(['snapshot', command, '--repository', url]);
    expect(result.errors).toContain(said);
    expect(result.errors + result.text).not.toContain('hunter2');
  }
});

test('an export stays in the account, the container and the endpoint that are allowed', () => {
  const entry = parse('azure://account/logs/lake?endpoint=http://127.0.0.1/account');
  expect(requireAllowed('azure://account/logs/lake/web', [entry]).location).toEqual({ ...entry, prefix: 'lake/web' });
  for (const place of ['other/logs/lake', 'account/other/lake', 'account/logs/lake?endpoint=http://127.0.0.2'])
    expect(() => requireAllowed(`azure://${place}`, [entry])).toThrow('export.allowedLocations');
});
