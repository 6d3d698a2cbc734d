/** What the stores without an SDK share: authorized requests, their retries and errors, downloads and deletions. */
import { inParallel } from '../../lib/async/in-parallel.js';
import type { Clock } from '../../lib/base/ports/clock.js';
import type { Random } from '../../lib/base/ports/random.js';
import { proxyNote, throughProxy } from '../../lib/platform/outgoing/proxy-rule.js';
import type { Variables } from './access-tokens.js';
import { Attempts, AttemptTimeout, defaultAttemptLimits, type AttemptFailure, type AttemptLimits } from './attempts.js';
import type { HttpClient, HttpRequest, HttpResponse } from './http.js';
import { checkObjectName } from './names.js';
import { isObjectStoreError, ObjectStoreError, type GetOptions, type ObjectStoreErrorCode } from './types.js';

/** Each object is deleted by a request of its own. */
const deletionsAtOnce = 16;

export interface HttpStoreOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly limits?: Partial<AttemptLimits>;
  /** The environment variables that select the credentials. The default is the environment of the process. */
  readonly variables?: Variables;
}

export interface Credentials {
  authorize(request: HttpRequest, signal: AbortSignal): HttpRequest | Promise<HttpRequest>;
  /** Drops a cached token, which the store has refused. */
  forget?(): void;
}

export interface RefusalMeaning {
  readonly code: ObjectStoreErrorCode;
  /** Whether the same request may succeed when it is sent again. */
  readonly isTransient: boolean;
  /** Whether the store asked the client to slow down. */
  readonly isThrottled?: true;
  /** A hint for the operator, if the store's own message does not name the fix. */
  readonly advice?: string;
}

/** A response that is not a success. */
export class Refusal extends Error {
  readonly status: number;
  readonly said: string;
  readonly meaning: RefusalMeaning;

  constructor(status: number, said: string, meaning: RefusalMeaning) {
    super(`${said} (HTTP ${status})`.trim());
    this.status = status;
    this.said = said;
    this.meaning = meaning;
  }
}

interface Provider {
  readonly description: string;
  readonly endpoint: URL;
  readonly http: HttpClient;
  readonly credentials: Credentials;
  readonly refusalOf: (response: HttpResponse) => Refusal;
  /** Throws CORRUPT if a whole object does not have the checksum that the headers give. */
  readonly verify: (body: Uint8Array, headers: HttpResponse['headers']) => void | Promise<void>;
}

export class HttpBucket {
  readonly #options: HttpStoreOptions;
  readonly #provider: Provider;

  constructor(options: HttpStoreOptions, provider: Provider) {
    this.#options = options;
    this.#provider = provider;
  }

  begin(signal: AbortSignal | undefined): Attempts {
    signal?.throwIfAborted();
    const limits = { ...defaultAttemptLimits, ...this.#options.limits };
    return new Attempts({ ...this.#options, limits, signal, judge: (what, error) => this.#judge(what, error) });
  }

  /** @throws Refusal */
  async send(request: HttpRequest, signal: AbortSignal): Promise<HttpResponse> {
    const { http, credentials, refusalOf } = this.#provider;
    const response = await http.send(await credentials.authorize(request, signal), signal);
    if (response.status >= 300) throw refusalOf(response);
    return response;
  }

  /** @returns whether there was such an object */
  async ask(method: 'GET' | 'DELETE', url: string, signal: AbortSignal): Promise<boolean> {
    try {
      await this.send({ method, url }, signal);
      return true;
    } catch (error) {
      if (error instanceof Refusal && error.meaning.code === 'NOT_FOUND') return false;
      throw error;
    }
  }

  async get(name: string, url: string, { signal, bytesMax, offset }: GetOptions): Promise<Uint8Array> {
    const attempts = this.begin(signal);
    checkObjectName(name);
    const headers = offset === undefined ? {} : { range: `bytes=${offset}-${offset + bytesMax - 1}` };
    return attempts.run(`get ${name}`, async (abortSignal, onLength) => {
      const request = { method: 'GET', url, headers, bytesMax, onLength } as const;
      const response = await this.send(request, abortSignal).catch((error: unknown) => {
        // The range begins beyond the object's end.
        if (offset === undefined || !(error instanceof Refusal) || error.status !== 416) throw error;
      });
      if (response === undefined) return new Uint8Array(0);
      const content = contentOf(response, bytesMax, offset);
      if (offset === undefined) await this.#provider.verify(content, response.headers);
      return content;
    });
  }

  async deleteAll(names: readonly string[], urlOf: (name: string) => string, signal?: AbortSignal): Promise<void> {
    signal?.throwIfAborted();
    for (const name of names) checkObjectName(name);
    await inParallel(names, { width: deletionsAtOnce, ...(signal && { signal }) }, (name, laneSignal) =>
      this.delete(name, urlOf(name), laneSignal),
    );
  }

  async delete(what: string, url: string, signal: AbortSignal | undefined): Promise<void> {
    await this.begin(signal).run(`delete ${what}`, (abortSignal) => this.ask('DELETE', url, abortSignal));
  }

  #judge(what: string, error: unknown): AttemptFailure {
    const { description, endpoint, credentials } = this.#provider;
    const isUnanswered = error instanceof AttemptTimeout || !isObjectStoreError(error);
    const note = error instanceof Refusal ? throughProxy(endpoint) : isUnanswered ? proxyNote(endpoint, error) : '';
    const text = `${description}: ${what}: ${(error as Error).message}${note}`;
    if (!(error instanceof Refusal)) {
      const code = isObjectStoreError(error) ? error.code : 'UNAVAILABLE';
      return { error: new ObjectStoreError(code, text), isTransient: code === 'UNAVAILABLE' || code === 'CORRUPT' };
    }
    const { code, advice, ...how } = error.meaning;
    const failure = { ...how, error: new ObjectStoreError(code, advice === undefined ? text : `${text}; ${advice}`) };
    return code === 'DENIED' ? { ...failure, remedy: async () => credentials.forget?.() } : failure;
  }
}

function contentOf({ status, headers, body }: HttpResponse, bytesMax: number, offset: number | undefined): Uint8Array {
  if (offset !== undefined && offset > 0 && status !== 206)
    throw new ObjectStoreError('INVALID', 'the store ignored the range, as it does for an object that it decompresses');
  if (body !== undefined) return body;
  const bytes = headers['content-length'] ?? `over ${bytesMax}`;
  throw new ObjectStoreError('TOO_LARGE', `it has ${bytes} bytes, more than ${bytesMax}`);
}
