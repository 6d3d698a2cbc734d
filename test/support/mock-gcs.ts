/**
 * Google Cloud Storage on loopback, as the documentation of its JSON API describes it: preconditions, checksums, ranges and lists.
 * It is also the metadata server and the OAuth server that hand out its tokens.
 */
import { verify } from 'node:crypto';
import type { KeyObject } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { crc32c } from '@node-rs/crc32';
import { onTestFinished } from 'vitest';

export interface GcsAnswer {
  readonly status: number;
  readonly body?: object | string | Buffer;
  readonly headers?: Record<string, string>;
}

interface Stored {
  content: Buffer;
  readonly crc32c: string;
}

export const gcsRefusal = (status: number, message: string, reason = ''): GcsAnswer => ({
  status,
  body: { error: { code: status, message, errors: [{ reason, message }] } },
});

const checksumOf = (content: Buffer): string =>
  Buffer.from(crc32c(content).toString(16).padStart(8, '0'), 'hex').toString('base64');

const softDeleted = { hardDeleteTime: '2025-01-08T00:00:00.000Z' };

export class MockGcs {
  readonly bucket = 'logs_bucket';
  readonly objects = new Map<string, Stored>();
  readonly tokens = new Set<string>();
  tokenSeconds = 3600;
  /** The most names in one answer. The store may give fewer than it is asked for. */
  namesAPage = 300;
  hasVersions = false;
  hasSoftDelete = false;
  /** What the bucket keeps of deleted objects. */
  kept: { name: string; generation: string; timeDeleted?: string; hardDeleteTime?: string }[] = [];
  #generation = 0;
  /** Of the one service account. */
  publicKey: KeyObject | undefined;
  /** Each takes the place of one answer of the store. `handle` does what was asked. Undefined: the connection breaks. */
  readonly faults: ((handle: () => GcsAnswer, body: Buffer) => GcsAnswer | undefined)[] = [];
  #issued = 0;
  #host = '';

  /** It ends with the test. */
  static async start(): Promise<MockGcs> {
    const mock = new MockGcs();
    const server = createServer(
      (request, response) => void mock.#serve(request, response).catch(() => response.destroy()),
    );
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => server.close().closeAllConnections());
    mock.#host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    return mock;
  }

  get tokenUrl(): string {
    return `http://${this.#host}/token`;
  }

  /** With these, tokens come from this server and from no other. */
  get variables(): Record<string, string> {
    return { GCE_METADATA_HOST: this.#host, GOOGLE_APPLICATION_CREDENTIALS: '' };
  }

  location(prefix: string, bucket = this.bucket): string {
    return `gs://${bucket}/${prefix}?endpoint=http://${this.#host}`;
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const content = await buffer(request);
    const url = new URL(request.url!, 'http://mock');
    const handle = (): GcsAnswer => this.#storage(request, url, content);
    const fault = url.pathname.includes('/storage/') ? (this.faults.shift() ?? handle) : undefined;
    const answer = fault ? fault(handle, content) : this.#token(request, url, new URLSearchParams(String(content)));
    if (!answer) return void response.destroy();
    const { status, headers = {}, body = '' } = answer;
    response.statusCode = status;
    for (const [name, value] of Object.entries(headers)) response.setHeader(name, value);
    response.end(typeof body === 'string' || Buffer.isBuffer(body) ? body : JSON.stringify(body));
  }

  #token({ headers }: IncomingMessage, { pathname }: URL, form: URLSearchParams): GcsAnswer {
    const isGranted =
      pathname === '/computeMetadata/v1/instance/service-accounts/default/token'
        ? headers['metadata-flavor'] === 'Google'
        : form.get('grant_type') === 'refresh_token'
          ? form.get('refresh_token') === 'refresh'
          : this.#isSigned(form);
    if (!isGranted) return { status: 400, body: { error: 'invalid_grant', error_description: 'Invalid grant.' } };
    const token = `token-${++this.#issued}`;
    this.tokens.add(token);
    return { status: 200, body: { access_token: token, expires_in: this.tokenSeconds, token_type: 'Bearer' } };
  }

  #isSigned(form: URLSearchParams): boolean {
    if (form.get('grant_type') !== 'urn:ietf:params:oauth:grant-type:jwt-bearer' || !this.publicKey) return false;
    const [header, claim = '', signature = ''] = form.get('assertion')!.split('.');
    const { aud, scope, exp } = JSON.parse(Buffer.from(claim, 'base64url').toString()) as Record<string, string>;
    const isValid = aud === this.tokenUrl && String(scope).includes('devstorage') && Number(exp) * 1000 > Date.now();
    return (
      isValid &&
      verify('sha256', Buffer.from(`${header}.${claim}`), this.publicKey, Buffer.from(signature, 'base64url'))
    );
  }

  #storage({ method, headers }: IncomingMessage, { pathname, searchParams: query }: URL, body: Buffer): GcsAnswer {
    if (!this.tokens.has(String(headers.authorization).replace(/^Bearer /, '')))
      return gcsRefusal(401, 'Invalid Credentials');
    const [, upload, bucket, encoded] = /^(\/upload)?\/storage\/v1\/b\/([^/]+)\/o(?:\/([^/]+))?$/.exec(pathname) ?? [];
    if (bucket === undefined) return gcsRefusal(400, 'No such method.');
    if (bucket !== this.bucket) return gcsRefusal(404, 'The specified bucket does not exist.', 'notFound');
    if (upload) return this.#insert(query, String(headers['content-type']), body);
    if (encoded === undefined) return this.#list(query);
    const name = decodeURIComponent(encoded);
    if (method === 'DELETE' && query.has('generation')) {
      this.kept = this.kept.flatMap((old) => {
        if (old.name !== name || old.generation !== query.get('generation')) return old;
        return this.hasSoftDelete ? { ...old, ...softDeleted } : [];
      });
      return { status: 204 };
    }
    const stored = this.objects.get(name);
    if (!stored) return { status: 404, body: `No such object: ${bucket}/${name}` };
    if (method === 'DELETE') {
      this.objects.delete(name);
      const old = { name, generation: String(++this.#generation) };
      if (this.hasVersions) this.kept.push({ ...old, timeDeleted: '2025-01-01T00:00:00.000Z' });
      else if (this.hasSoftDelete) this.kept.push({ ...old, ...softDeleted });
      return { status: 204 };
    }
    if (query.get('alt') !== 'media') return { status: 200, body: { kind: 'storage#object', name } };
    const hash = { 'x-goog-hash': `crc32c=${stored.crc32c},md5=unused` };
    const [, first, last] = /^bytes=(\d+)-(\d+)$/.exec(headers.range ?? '') ?? [];
    if (first === undefined) return { status: 200, headers: hash, body: stored.content };
    if (Number(first) >= stored.content.length) return { status: 416, body: 'Request range not satisfiable' };
    return { status: 206, headers: hash, body: stored.content.subarray(Number(first), Number(last) + 1) };
  }

  /** Without the precondition, it replaces the object. */
  #insert(query: URLSearchParams, type: string, body: Buffer): GcsAnswer {
    const boundary = /^multipart\/related; boundary=(.+)$/.exec(type)?.[1];
    const sections = `\r\n${body.toString('latin1')}`.split(`\r\n--${boundary}`);
    if (query.get('uploadType') !== 'multipart' || sections.length !== 4 || !sections[3]!.startsWith('--'))
      return gcsRefusal(400, 'The request needs two parts.');
    const [resource, media] = sections.slice(1, 3).map((part) => part.slice(part.indexOf('\r\n\r\n') + 4));
    const given = JSON.parse(resource!) as { name: string; crc32c?: string };
    const content = Buffer.from(media!, 'latin1');
    const checksum = checksumOf(content);
    if ((given.crc32c ?? checksum) !== checksum)
      return gcsRefusal(400, 'The provided CRC32C is not the calculated one.');
    if (query.get('ifGenerationMatch') === '0' && this.objects.has(given.name))
      return gcsRefusal(412, 'A precondition did not hold.', 'conditionNotMet');
    this.objects.set(given.name, { content, crc32c: checksum });
    return { status: 200, body: { kind: 'storage#object', name: given.name } };
  }

  #list(query: URLSearchParams): GcsAnswer {
    const isSoft = query.has('softDeleted');
    if (isSoft && !this.hasSoftDelete) return gcsRefusal(400, 'The bucket has no policy of soft delete.');
    if (isSoft || query.has('versions')) {
      const current = isSoft ? [] : [...this.objects.keys()].map((name) => ({ name, generation: '0' }));
      const all = [...current, ...this.kept.filter((old) => 'hardDeleteTime' in old === isSoft)];
      const items = all.filter(({ name }) => name.startsWith(query.get('prefix') ?? ''));
      return { status: 200, body: { kind: 'storage#objects', items } };
    }
    const from = query.get('pageToken') ?? query.get('startOffset') ?? '';
    const names = [...this.objects.keys()]
      .filter((name) => name.startsWith(query.get('prefix') ?? '') && name >= from)
      .sort();
    const count = Math.min(Number(query.get('maxResults') ?? Infinity), this.namesAPage);
    const items = names.slice(0, count).map((name) => ({
      name,
      size: String(this.objects.get(name)!.content.length),
      updated: '2025-01-01T00:00:00.000Z',
    }));
    return {
      status: 200,
      body: { kind: 'storage#objects', ...(items.length > 0 && { items }), nextPageToken: names[count] },
    };
  }
}
