/** Calls the node's public HTTP API (docs/reference/http-api.md). Nothing else in the console touches the network. */
import { searchParamsOf, type Params } from './router.js';
import { session, setPerson, setToken } from './session.js';
import { isStale, noteStaleness, takesStale } from './stale.js';
import { Store } from './store.js';

export interface ErrorJson {
  readonly reason: string;
  readonly message: string;
  readonly retryable: boolean;
  readonly facts?: Readonly<Record<string, string>>;
}

export class ApiError extends Error {
  /** 0 when there was no answer. */
  readonly status: number;
  /** One of docs/reference/errors.md; empty when the error is not the API's. */
  readonly reason: string;
  readonly retryable: boolean;
  readonly facts: Readonly<Record<string, string>>;

  constructor(status: number, { reason, message, retryable, facts = {} }: ErrorJson) {
    super(message);
    this.status = status;
    this.reason = reason;
    this.retryable = retryable;
    this.facts = facts;
  }
}

export interface RequestOptions {
  /** By default GET, or POST if there is a body. */
  readonly method?: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  readonly params?: Params;
  readonly json?: unknown;
  /** Sent as it is, such as a file. */
  readonly body?: BodyInit;
  readonly signal?: AbortSignal;
  /** Whether the request outlives the page. */
  readonly keepalive?: boolean;
}

/** False from a request that got no answer to the next that gets one. */
export const isReachable = new Store(true);

export const isAbort = (error: unknown): boolean => error instanceof DOMException && error.name === 'AbortError';

export function asApiError(error: unknown): ApiError {
  if (error instanceof ApiError) return error;
  return new ApiError(0, {
    reason: '',
    message: error instanceof Error ? error.message : String(error),
    retryable: false,
  });
}

/** A node refuses the parameters of later releases. During an upgrade, a load balancer may choose such a node. */
export const refusesOneOf = (params: Params, error: unknown): boolean =>
  Object.hasOwn(params, asApiError(error).facts['parameter'] ?? '');

/** For what `fetch` and the reading of a body throw. */
export function lostConnection(error: unknown): Error {
  if (isAbort(error)) return error as Error;
  isReachable.set(false);
  const message = `The node at ${location.host} does not answer. Check that it runs.`;
  return new ApiError(0, { reason: '', message, retryable: true });
}

/** The absolute address of a route such as `/v1/topics`, also behind a proxy that adds a path. */
export const urlOf = (path: string): URL => new URL(`.${path}`, document.baseURI);

/**
 * Answers a response of a status from 200 to 299. Write a name in `path` with `encodeURIComponent`.
 *
 * @throws ApiError, or the AbortError of `signal`
 */
export async function request(path: string, options: RequestOptions = {}): Promise<Response> {
  if (session.value.token === undefined) await renew();
  for (let isRepeated = false; ; isRepeated = true) {
    const { token, person } = session.value;
    try {
      return await send(path, options, token);
    } catch (error) {
      if (!(error instanceof ApiError) || error.status !== 401) throw error;
      if (person !== undefined && !isRepeated) {
        await renew();
        // A change that was cut off when its token expired may have been made.
        if (error.facts['outcome'] === 'unknown' || session.value.person !== person) throw error;
        continue;
      }
      if (session.value.token === token) session.set({ refusal: error, ...session.value });
      throw error;
    }
  }
}

async function send(path: string, options: RequestOptions, token?: string): Promise<Response> {
  const { params = {}, json, signal = null, keepalive = false } = options;
  const url = urlOf(path);
  url.search = searchParamsOf(params).toString();
  const headers = new Headers();
  if (token !== undefined) headers.set('authorization', `Bearer ${token}`);
  if (json !== undefined) headers.set('content-type', 'application/json');
  const body = json === undefined ? (options.body ?? null) : JSON.stringify(json);
  const method = options.method ?? (body === null ? 'GET' : 'POST');
  // Only a leader can say which records are new.
  const follows = body instanceof URLSearchParams && body.has('follow');
  if (isStale.value && takesStale(method, path) && !follows) url.searchParams.set('stale', 'true');
  const sentMs = Date.now();
  const response = await fetch(url, { method, headers, body, signal, keepalive }).catch((error: unknown) => {
    throw lostConnection(error);
  });
  isReachable.set(true);
  noteStaleness(path, response, sentMs);
  if (response.ok) return response;
  throw await errorOf(response);
}

export interface SessionJson {
  readonly name: string;
  readonly token: string;
  readonly renew_in_ms: number;
}

const signInTimeoutMs = 30_000;
const renewalRetryMs = 10_000;
let renewing: Promise<void> | undefined;
let renewalTimer: ReturnType<typeof setTimeout> | undefined;

/** A new cookie must arrive even if the page is closed, because the old one soon ends the sign-in. */
export async function signInStep<Answer>(step: string, fields: object = {}): Promise<Answer> {
  const json = { console_url: urlOf('/').href, ...fields };
  const signal = AbortSignal.timeout(signInTimeoutMs);
  return (await (await send(`/v1/sign-in/${step}`, { json, signal, keepalive: true })).json()) as Answer;
}

/** Uses a sign-in's token from now on, and renews it in time. */
export function adopt({ name, token, renew_in_ms: renewInMs }: SessionJson): void {
  setPerson(name, token);
  renewIn(renewInMs);
}

function renewIn(delayMs: number): void {
  clearTimeout(renewalTimer);
  // Requests report the failure once the token has expired.
  renewalTimer = setTimeout(() => void renew().catch(() => undefined), delayMs);
}

/** Gets the current token of the person who has signed in, if anybody has. */
async function renew(): Promise<void> {
  const { person } = session.value;
  if (person === undefined) return;
  renewing ??= renewFor(person).finally(() => (renewing = undefined));
  return renewing;
}

async function renewFor(person: string): Promise<void> {
  try {
    const answer = await signInStep<SessionJson>('renew');
    if (session.value.person === person) adopt(answer);
  } catch (thrown) {
    const error = asApiError(thrown);
    if (error.retryable || error.reason === '') renewIn(renewalRetryMs);
    else if (session.value.person === person) {
      setToken(undefined);
      session.set({ token: undefined, refusal: error });
    }
    throw error;
  }
}

/** As `request`, and answers the parsed JSON: undefined after 204. */
export async function api<Answer>(path: string, options: RequestOptions = {}): Promise<Answer> {
  const response = await request(path, options);
  const text = await response.text().catch((error: unknown) => {
    throw lostConnection(error);
  });
  return (text === '' ? undefined : JSON.parse(text)) as Answer;
}

/**
 * The body in pieces, as they come. Leaving the loop hangs up.
 *
 * @param failure gives what is thrown when the body is cut off
 */
export async function* textOf(response: Response, failure = lostConnection): AsyncGenerator<string, void> {
  const reader = response.body?.pipeThrough(new TextDecoderStream('utf-8', { ignoreBOM: true })).getReader();
  try {
    for (let chunk = await reader?.read(); chunk?.done === false; chunk = await reader?.read()) yield chunk.value;
  } catch (error) {
    throw failure(error);
  } finally {
    // It rejects with the error that was just thrown.
    void reader?.cancel().catch(() => undefined);
  }
}

/** The items called `name` of all pages of a list, such as `listAll('/v1/topics', 'topics')`. */
export async function listAll<Item>(path: string, name: string, options: RequestOptions = {}): Promise<Item[]> {
  const items: Item[] = [];
  let token = '';
  do {
    const params = { ...options.params, page_token: token };
    const page = await api<Record<string, unknown>>(path, { ...options, params });
    items.push(...((page[name] ?? []) as Item[]));
    token = (page['next_page_token'] ?? '') as string;
  } while (token !== '');
  return items;
}

async function errorOf(response: Response): Promise<ApiError> {
  const { status, statusText } = response;
  const body = (await response.json().catch(() => undefined)) as { error?: ErrorJson } | null | undefined;
  if (typeof body?.error?.message === 'string') return new ApiError(status, body.error);
  const message = `The answer was ${status} ${statusText}, without an error of the API. A proxy may have sent it.`;
  return new ApiError(status, { reason: '', message, retryable: status === 429 || status >= 502 });
}

/** Waits before a further attempt: from a quarter of a second, up to four. It ends early when `signal` aborts. */
export function backOff(failures: number, signal: AbortSignal): Promise<void> {
  return pause(Math.min(4000, 125 * 2 ** failures), signal);
}

export function pause(ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      clearTimeout(timer);
      signal.removeEventListener('abort', end);
      resolve();
    };
    const timer = setTimeout(end, signal.aborted ? 0 : ms);
    signal.addEventListener('abort', end);
  });
}
