/**
 * Gets access tokens for Google Cloud, with the key file in GOOGLE_APPLICATION_CREDENTIALS or else from the metadata
 * server.
 */
import { sign } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import type { Clock } from '../../lib/base/ports/clock.js';
import { documentOf, type HttpClient, type HttpRequest } from './gcs-http.js';
import { ObjectStoreError } from './types.js';

export type Variables = Readonly<Record<string, string | undefined>>;

const fileVariable = 'GOOGLE_APPLICATION_CREDENTIALS';
const scope = 'https://www.googleapis.com/auth/devstorage.read_write';
const usualTokenUrl = 'https://oauth2.googleapis.com/token';
const metadataPath = '/computeMetadata/v1/instance/service-accounts/default/token';
/** The metadata server returns the same token until a few minutes before it expires. */
const renewBeforeMs = 60_000;
const metadataAdvice = `outside Google Cloud, set ${fileVariable} to the key file of a service account`;

export class GoogleTokens {
  readonly #http: HttpClient;
  readonly #clock: Clock;
  readonly #variables: Variables;
  #current: { readonly token: string; readonly untilMs: number } | undefined;

  constructor(http: HttpClient, clock: Clock, variables: Variables = process.env) {
    this.#http = http;
    this.#clock = clock;
    this.#variables = variables;
  }

  /** @throws ObjectStoreError DENIED, UNAVAILABLE; neither quotes a credential */
  async get(signal: AbortSignal): Promise<string> {
    const askedMs = this.#clock.monotonicMs();
    if (this.#current !== undefined && askedMs < this.#current.untilMs) return this.#current.token;
    const file = this.#variables[fileVariable];
    const request = file ? await this.#requestFor(file) : this.#metadataRequest();
    const advice = file ? `check ${file} and this machine's clock` : metadataAdvice;
    const failure = (code: 'DENIED' | 'UNAVAILABLE', cause: string): ObjectStoreError =>
      new ObjectStoreError(code, `${new URL(request.url).host} gave no access token (${cause}); ${advice}`);
    const response = await this.#http.send(request, signal).catch((error: Error) => {
      throw failure('UNAVAILABLE', error.message);
    });
    const said = documentOf<{ access_token: string; expires_in: number; error_description: string }>(response);
    const { access_token: token, expires_in: seconds = 0, error_description: cause = `HTTP ${response.status}` } = said;
    if (typeof token !== 'string')
      throw failure(response.status >= 500 || response.status === 429 ? 'UNAVAILABLE' : 'DENIED', cause);
    this.#current = { token, untilMs: askedMs + seconds * 1000 - renewBeforeMs };
    return token;
  }

  /** Drops the cached token. The next `get` also rereads the key file, which may have been replaced. */
  forget(): void {
    this.#current = undefined;
  }

  #metadataRequest(): HttpRequest {
    const host = this.#variables['GCE_METADATA_HOST'] || 'metadata.google.internal';
    return { method: 'GET', url: `http://${host}${metadataPath}`, headers: { 'metadata-flavor': 'Google' } };
  }

  async #requestFor(file: string): Promise<HttpRequest> {
    try {
      const key = JSON.parse(await readFile(file, 'utf8')) as Variables;
      const url = new URL(key['token_uri'] ?? usualTokenUrl).href;
      const body = [Buffer.from(new URLSearchParams(this.#grantOf(key, url)).toString())];
      return { method: 'POST', url, headers: { 'content-type': 'application/x-www-form-urlencoded' }, body };
    } catch (error) {
      // The parser's message would quote the file.
      const cause = error instanceof SyntaxError ? 'it is not JSON' : (error as Error).message;
      throw new ObjectStoreError('DENIED', `${fileVariable} names ${file}, which cannot be used: ${cause}`);
    }
  }

  #grantOf(key: Variables, audience: string): Record<string, string> {
    const field = (name: string): string => {
      const value = key[name];
      if (typeof value !== 'string') throw new Error(`it has no ${name}`);
      return value;
    };
    const type = field('type');
    if (type === 'authorized_user') {
      const fields = ['client_id', 'client_secret', 'refresh_token'].map((name) => [name, field(name)] as const);
      return { grant_type: 'refresh_token', ...Object.fromEntries(fields) };
    }
    if (type !== 'service_account')
      throw new Error(`its type is ${type}, and only service_account and authorized_user are supported`);
    // RFC 7523: the account signs its own claim.
    const issued = Math.floor(this.#clock.wallMs() / 1000);
    const claim = { iss: field('client_email'), scope, aud: audience, iat: issued, exp: issued + 3600 };
    const signed = [{ alg: 'RS256', typ: 'JWT' }, claim]
      .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
      .join('.');
    const signature = sign('sha256', Buffer.from(signed), field('private_key')).toString('base64url');
    return { grant_type: 'urn:ietf:params:oauth:grant-type:jwt-bearer', assertion: `${signed}.${signature}` };
  }
}
