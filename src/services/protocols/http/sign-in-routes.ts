/**
 * `/v1/sign-in`. A browser keeps its secrets in cookies, which no other route accepts, and a command sends them in the
 * body. Browsers are known by `Origin`, which they add to every POST.
 */
import { hash } from 'node:crypto';
import * as z from 'zod';
import { secureBaseUrl } from '../../../lib/base/address.js';
import { LogboomError } from '../../../lib/base/errors.js';
import type { SignInFlow } from '../../access/sign-in/flow.js';
import type { Session } from '../../access/sign-in/sessions.js';
import type { ListenerParts } from '../common/listener.js';
import { HttpError } from './server/errors.js';
import type { Exchange, HttpRoute } from './server/exchange.js';
import { bodyOf, route } from './server/json-route.js';

const bodySchema = z.strictObject({
  console_url: z.string(),
  port: z.int().min(0).max(65_535).default(0),
  response: z.string().default(''),
  flow_token: z.string().default(''),
  renewal_token: z.string().default(''),
});

interface Step {
  readonly flow: SignInFlow;
  readonly consoleUrl: string;
  readonly body: z.infer<typeof bodySchema>;
  /** A command has no cookies. */
  readonly cookies: Cookies | undefined;
  readonly signal: AbortSignal;
}

const flowSeconds = 15 * 60;

export function signInRoutes(parts: ListenerParts): HttpRoute[] {
  const step = (name: string, serve: (step: Step) => Promise<object>): HttpRoute =>
    route('POST', `/v1/sign-in/${name}`, [], async (exchange) => [200, await serve(await stepOf(parts, exchange))]);
  const routes: HttpRoute[] = [
    route('GET', '/v1/sign-in', [], () => Promise.resolve([200, { enabled: parts.signIn !== undefined }])),
    { method: 'GET', path: '/v1/sign-in/callback', handle: passToConsole },
    step('start', async ({ flow, consoleUrl, body, cookies }) => {
      if (cookies === undefined) return flow.start(consoleUrl, body.port);
      const { url, flowToken } = await flow.start(consoleUrl);
      cookies.set('flow', flowToken, flowSeconds);
      return { url };
    }),
    step('finish', async ({ flow, consoleUrl, body, cookies, signal }) => {
      const session = await flow.finish(consoleUrl, cookies?.get('flow') ?? body.flow_token, body.response, signal);
      if (cookies === undefined) return { ...session, cluster: await clusterOf(parts, session, signal) };
      cookies.set('flow', '', 0);
      return forBrowser(session, cookies);
    }),
    step('renew', async ({ flow, body, cookies, signal }) => {
      const session = await flow.sessions.renew(cookies?.get('renewal') ?? body.renewal_token, signal);
      return cookies === undefined ? session : forBrowser(session, cookies);
    }),
    step('end', async ({ flow, body, cookies, signal }) => {
      cookies?.set('renewal', '', 0);
      await flow.sessions.end(cookies?.get('renewal') ?? body.renewal_token, signal);
      return {};
    }),
  ];
  return routes.map((each) => ({ ...each, isPublic: true }));
}

const consoleUrlsOf = ({ configuration }: ListenerParts): string[] =>
  configuration.oidc.consoleUrls.flatMap((url) => secureBaseUrl(url) ?? []);

async function stepOf(parts: ListenerParts, exchange: Exchange): Promise<Step> {
  const { signIn: flow } = parts;
  if (flow === undefined) {
    const message = 'this node has no oidc.issuer: use a token, or see docs/operate/sign-in.md';
    throw new HttpError(404, 'INVALID_ARGUMENT', message);
  }
  const body = await bodyOf(exchange, bodySchema);
  // Senders need the memory budget while the provider takes its time.
  exchange.release();
  const urls = consoleUrlsOf(parts);
  const consoleUrl = urls.find((url) => url === secureBaseUrl(body.console_url));
  if (consoleUrl === undefined)
    throw new LogboomError('INVALID_ARGUMENT', `this address is not in oidc.consoleUrls: sign in at ${urls[0]}`);
  const { origin } = exchange.request.headers;
  if (origin !== undefined && origin !== new URL(consoleUrl).origin)
    throw new LogboomError('PERMISSION_DENIED', 'web pages of other origins may not sign in to this node');
  const cookies = origin === undefined ? undefined : new Cookies(exchange, consoleUrl);
  return { flow, consoleUrl, body, cookies, signal: exchange.signal };
}

/** The address is relative and fixed, so neither `Host` nor a parameter can lead the browser elsewhere. */
function passToConsole(exchange: Exchange): void {
  const location = `../../#/sign-in?${exchange.query.toString()}`;
  exchange.send(303, undefined, { location, 'referrer-policy': 'no-referrer' });
}

function forBrowser({ renewalToken, ...session }: Session, cookies: Cookies): Session {
  if (renewalToken !== undefined) cookies.set('renewal', renewalToken);
  return session;
}

/** Returns the only places to which a command may send its sign-in. */
async function clusterOf(parts: ListenerParts, { token }: Session, signal: AbortSignal): Promise<object> {
  const { nodes } = await parts.api.call(
    'DescribeCluster',
    { ownView: true },
    { authorization: `Bearer ${token}`, signal },
  );
  const addresses = nodes.flatMap(({ advertisedAddresses }) => advertisedAddresses);
  return { addresses, tls: parts.tls !== undefined, consoleUrls: consoleUrlsOf(parts) };
}

class Cookies {
  readonly #exchange: Exchange;
  readonly #isSecure: boolean;
  readonly #prefix: string;

  constructor(exchange: Exchange, consoleUrl: string) {
    this.#exchange = exchange;
    this.#isSecure = consoleUrl.startsWith('https:');
    // `__Host-` keeps sibling domains from planting a cookie. The hash separates consoles that share a host.
    this.#prefix = `${this.#isSecure ? '__Host-' : ''}logboom-${hash('sha256', consoleUrl).slice(0, 8)}-`;
  }

  /** Returns '' if there is no such cookie. */
  get(name: 'flow' | 'renewal'): string {
    const start = `${this.#prefix}${name}=`;
    const pairs = this.#exchange.request.headers.cookie?.split(/; */);
    return pairs?.find((pair) => pair.startsWith(start))?.slice(start.length) ?? '';
  }

  /** Without `seconds`, the cookie lasts until the browser is closed. */
  set(name: 'flow' | 'renewal', value: string, seconds?: number): void {
    const cookie = `${this.#prefix}${name}=${value}; Path=/; HttpOnly; SameSite=Strict`;
    const age = seconds === undefined ? '' : `; Max-Age=${seconds}`;
    this.#exchange.response.appendHeader('set-cookie', `${cookie}${this.#isSecure ? '; Secure' : ''}${age}`);
  }
}
