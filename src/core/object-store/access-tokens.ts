/** Gets an OAuth access token for a store, and keeps it until shortly before it expires. */
import type { Clock } from '../../lib/base/ports/clock.js';
import { proxyNote, throughProxy } from '../../lib/platform/outgoing/proxy-rule.js';
import { documentOf, type HttpClient, type HttpRequest } from './http.js';
import { ObjectStoreError } from './types.js';

export type Variables = Readonly<Record<string, string | undefined>>;

export interface TokenRequest extends HttpRequest {
  /** What the operator should check if the request fails. */
  readonly advice: string;
}

/** Google's metadata server returns the same token until a few minutes before it expires. */
const renewBeforeMs = 60_000;

export class AccessTokens {
  readonly #http: HttpClient;
  readonly #clock: Clock;
  readonly #request: () => Promise<TokenRequest>;
  #current: { readonly token: string; readonly untilMs: number } | undefined;

  /** @param request is called for each new token, because the files that it reads may have been replaced */
  constructor(http: HttpClient, clock: Clock, request: () => Promise<TokenRequest>) {
    this.#http = http;
    this.#clock = clock;
    this.#request = request;
  }

  /** @throws ObjectStoreError DENIED, UNAVAILABLE; neither quotes a credential */
  async authorize(request: HttpRequest, signal: AbortSignal): Promise<HttpRequest> {
    return { ...request, headers: { ...request.headers, authorization: `Bearer ${await this.#get(signal)}` } };
  }

  forget(): void {
    this.#current = undefined;
  }

  async #get(signal: AbortSignal): Promise<string> {
    const askedMs = this.#clock.monotonicMs();
    if (this.#current !== undefined && askedMs < this.#current.untilMs) return this.#current.token;
    const { advice, ...request } = await this.#request();
    const url = new URL(request.url);
    const failure = (code: 'DENIED' | 'UNAVAILABLE', cause: string): ObjectStoreError =>
      new ObjectStoreError(code, `${url.host} gave no access token (${cause}); ${advice}`);
    const response = await this.#http.send(request, signal).catch((error: Error) => {
      throw failure('UNAVAILABLE', error.message + proxyNote(url, error));
    });
    const said = documentOf<{ access_token: string; expires_in: number; error_description: string }>(response);
    const { access_token: token, expires_in: seconds = 0, error_description: cause = `HTTP ${response.status}` } = said;
    if (typeof token !== 'string')
      throw failure(
        response.status >= 500 || response.status === 429 ? 'UNAVAILABLE' : 'DENIED',
        cause + throughProxy(url),
      );
    this.#current = { token, untilMs: askedMs + seconds * 1000 - renewBeforeMs };
    return token;
  }
}

export function formRequest(url: string, fields: Record<string, string>): HttpRequest {
  const body = [Buffer.from(new URLSearchParams(fields).toString())];
  return { method: 'POST', url, headers: { 'content-type': 'application/x-www-form-urlencoded' }, body };
}
