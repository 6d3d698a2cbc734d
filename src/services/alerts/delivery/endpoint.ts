/**
 * Posts to one URL. The URL's path and query may be secrets, so no error quotes them, nor a response that might
 * repeat them.
 */
import { readFile } from 'node:fs/promises';
import { STATUS_CODES, type IncomingHttpHeaders } from 'node:http';
import { unescape } from 'node:querystring';
import { messageOf } from '../../../lib/base/errors.js';
import { decodeTextFile } from '../../../lib/base/text-file.js';
import { formatDurationMs, hourMs } from '../../../lib/base/units.js';
import { ProxyError, proxyNote, throughProxy } from '../../../lib/platform/outgoing/proxy-rule.js';
import { sendRequest } from '../../../lib/platform/outgoing/request.js';
import { StatusError } from '../common/status-error.js';

export interface EndpointOptions {
  readonly kind: 'alertmanager' | 'webhook' | 'remoteWrite';
  /** The names of a named receiver's settings, for messages. */
  readonly named?: { readonly url: string; readonly secret: string };
  readonly url: URL;
  readonly secretFile: string;
  /** The names are in lower case. */
  readonly headers: Readonly<Record<string, string>>;
  readonly caFile: string;
  readonly timeoutMs: number;
}

/** Slack's reasons have this form, as in `channel_is_archived`. Any other answer may repeat a secret or a log line. */
const reasonCode = /^[a-z]{1,20}(_[a-z]{1,20}){1,5}$/;

/** A mistaken header must not stop the alerts for days. */
const retryAfterMsMax = hourMs;

/** `Retry-After` has seconds, or a date by the clock of the receiver. */
function retryAfterMsOf({ 'retry-after': text = '', date = '' }: IncomingHttpHeaders): number | undefined {
  const ms = /^[\d.]+$/.test(text) ? 1000 * Number(text) : Date.parse(text) - (Date.parse(date) || Date.now());
  return ms >= 0 ? Math.min(ms, retryAfterMsMax) : undefined;
}

export class Endpoint {
  readonly #options: EndpointOptions;
  readonly #urlSetting: string;
  readonly #secretSetting: string;

  constructor(options: EndpointOptions) {
    this.#options = options;
    const { kind, named } = options;
    this.#urlSetting = named?.url ?? (kind === 'remoteWrite' ? 'alerts.remoteWriteUrl' : `alerts.${kind}Urls`);
    this.#secretSetting = named?.secret ?? `alerts.${kind}SecretFile`;
  }

  /** @throws Error with advice for the operator, or the signal's reason */
  async post(value: unknown, signal: AbortSignal): Promise<void> {
    await this.postBytes(Buffer.from(JSON.stringify(value)), { 'content-type': 'application/json' }, signal);
  }

  /** Returns the content type of the response. @throws as `post` */
  async postBytes(body: Buffer, bodyHeaders: Readonly<Record<string, string>>, signal: AbortSignal): Promise<string> {
    const { kind, url, timeoutMs } = this.#options;
    const headers = {
      ...bodyHeaders,
      'content-length': body.length,
      'user-agent': 'Logboom',
      ...this.#options.headers,
      ...(await this.#authorization()),
    };
    const extraCa = url.protocol === 'https:' ? await this.#extraCa() : undefined;
    signal.throwIfAborted();
    const target = new URL(`${url.origin}${url.pathname}${url.search}`);
    const { request, responded } = sendRequest({
      url: target,
      method: 'POST',
      headers,
      body: [body],
      signal,
      tls: { extraCa },
    });
    const late = new Error(
      `it did not answer within ${formatDurationMs(timeoutMs)}; check it, or raise alerts.sendTimeoutMs`,
    );
    const timer = setTimeout(() => request.destroy(late), timeoutMs);
    let status: number;
    let answer = '';
    let retryAfterMs: number | undefined;
    try {
      const response = await responded;
      status = response.statusCode ?? 0;
      if (status >= 200 && status < 300) return response.headers['content-type'] ?? '';
      retryAfterMs = retryAfterMsOf(response.headers);
      if (kind === 'remoteWrite' || this.#options.named !== undefined)
        answer = String((await response[Symbol.asyncIterator]().next()).value ?? '');
    } catch (error) {
      signal.throwIfAborted();
      if (error instanceof ProxyError) throw error;
      const problem = error === late ? late.message : this.#connectionProblem(error as NodeJS.ErrnoException);
      throw new Error(problem + proxyNote(url));
    } finally {
      clearTimeout(timer);
      request.destroy();
    }
    const reason = reasonCode.test(answer) ? `its reason is ${answer}; ` : '';
    const advice = reason + this.#adviceFor(status) + throughProxy(url);
    throw new StatusError(
      `it answered ${status} ${STATUS_CODES[status] ?? ''}; ${advice}`,
      status,
      answer,
      retryAfterMs,
    );
  }

  async #authorization(): Promise<{ authorization?: string }> {
    const { url, secretFile } = this.#options;
    const secret = secretFile === '' ? unescape(url.password) : await readText(secretFile, this.#secretSetting);
    if (url.username !== '' || url.password !== '')
      return { authorization: `Basic ${Buffer.from(`${unescape(url.username)}:${secret}`).toString('base64')}` };
    if (secret === '') return {};
    if (/^[!-~]+$/.test(secret)) return { authorization: `Bearer ${secret}` };
    throw new Error(`${this.#secretSetting} must hold only the token: one word of ASCII, without "Bearer"`);
  }

  async #extraCa(): Promise<string | undefined> {
    const { caFile } = this.#options;
    if (caFile === '') return undefined;
    const pem = await readText(caFile, 'alerts.caFile');
    if (!pem.includes('-----BEGIN CERTIFICATE-----')) throw new Error('alerts.caFile has no certificate in PEM format');
    return pem;
  }

  #connectionProblem({ code = 'no answer' }: NodeJS.ErrnoException): string {
    const urls = this.#urlSetting;
    if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') return `its certificate is for another host; use that name in ${urls}`;
    if (code === 'CERT_HAS_EXPIRED') return 'its certificate has expired; renew it';
    if (/CERT|SELF_SIGNED|UNABLE_TO_VERIFY/.test(code))
      return `its certificate is not trusted (${code}); put its CA into alerts.caFile`;
    if (/^(EPROTO|ERR_SSL|HPE_)/.test(code))
      return `it speaks another protocol (${code}); check the port, and http or https, in ${urls}`;
    if (code === 'ENOTFOUND' || code === 'EAI_AGAIN') return `its host name is not found (${code}); check ${urls}`;
    return `the connection failed (${code}); check that it runs, and its address in ${urls}`;
  }

  #adviceFor(status: number): string {
    if (status >= 300 && status < 400)
      return `redirects are not followed, so put the final URL into ${this.#urlSetting}`;
    if (this.#options.named !== undefined && [400, 401, 403].includes(status))
      return `check ${this.#urlSetting}, and the receiver's type, secretFile, headers and body`;
    if (status === 401 || status === 403) {
      const { kind, headers } = this.#options;
      const advice = `check ${this.#secretSetting}, and the user in ${this.#urlSetting}`;
      if (kind !== 'webhook' && !('x-scope-orgid' in headers))
        return `${advice}; Mimir also needs X-Scope-OrgID in alerts.${kind}Headers`;
      return Object.keys(headers).length === 0 ? advice : `${advice}, and alerts.${kind}Headers`;
    }
    if (this.#options.kind === 'remoteWrite' && [400, 404, 405].includes(status))
      return `check ${this.#urlSetting}; Prometheus has the path /api/v1/write, and needs --web.enable-remote-write-receiver`;
    if (status === 404 || status === 405 || status === 410) return `check the path in ${this.#urlSetting}`;
    if (status === 407) return 'check the user and the password in HTTP_PROXY';
    if (status === 413) return 'raise its limit on the size of requests';
    if (status === 429) return 'look for other senders that use up its rate limit, or have the limit raised';
    return 'see its log';
  }
}

export async function readText(file: string, setting: string): Promise<string> {
  const bytes = await readFile(file).catch((cause: unknown) => {
    // The path is left out, because it may be the secret itself, put there by mistake.
    throw new Error(`${setting} cannot be read: ${messageOf(cause).split(',')[0]}`);
  });
  const text = decodeTextFile(bytes).trim();
  if (text === '') throw new Error(`${setting} is an empty file`);
  return text;
}
