/** `oidc-provider` on loopback. Its page signs in whoever `account` names, and a test can alter its answers. */
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import * as http from 'node:http';
import * as https from 'node:https';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import { decodeJwt, SignJWT, type JWK } from 'jose';
import * as library from 'oidc-provider';
import { onTestFinished } from 'vitest';
import type { IssuedCertificate } from '../../../support/certificates.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';

export interface TokenAnswer {
  id_token?: string | undefined;
  refresh_token?: string | undefined;
  refresh_expires_in?: number;
}

/** The package has no types. */
interface Library {
  callback(): http.RequestListener;
  use(middleware: (context: { path: string; body: TokenAnswer }, next: () => Promise<void>) => Promise<void>): void;
  interactionFinished(request: unknown, response: unknown, result: object): Promise<void>;
  Grant: new (of: object) => { addOIDCScope(scope: string): void; save(): Promise<string> };
}

const { Provider } = library as { Provider: new (issuer: string, configuration: object) => Library };
const scopes = 'openid email profile offline_access';
const clientSecret = 'the client: 100% secret';

export function newKey(): JWK {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  return { ...privateKey.export({ format: 'jwk' }), kid: randomUUID() };
}

export class TestProvider {
  issuer = '';
  secretFile = '';
  key = newKey();
  account = 'dev';
  /** An account without an entry is disabled. */
  readonly groups = new Map([['dev', ['developers']]]);
  /** Requests whose path begins with this fail. */
  outage: string | undefined;
  outageStatus = 503;
  alter: ((answer: TokenAnswer) => Promise<TokenAnswer> | TokenAnswer) | undefined;
  readonly refreshTokens: string[] = [];
  #consoleUrls: readonly string[] = [];
  #library!: Library;

  static async start(
    consoleUrls: readonly string[],
    tls?: IssuedCertificate,
    host = '127.0.0.1',
  ): Promise<TestProvider> {
    const provider = new TestProvider();
    const server = tls ? https.createServer({ cert: tls.certificate, key: tls.key }) : http.createServer();
    server.on('request', provider.#serve).listen(0, '127.0.0.1');
    onTestFinished(() => server.close().closeAllConnections());
    await once(server, 'listening');
    provider.issuer = `${tls ? 'https' : 'http'}://${host}:${(server.address() as AddressInfo).port}`;
    provider.secretFile = path.join(await temporaryDirectory(), 'secret');
    await writeFile(provider.secretFile, `${clientSecret}\n`);
    provider.#consoleUrls = consoleUrls;
    provider.rotateKey();
    return provider;
  }

  /** The flags of a node that uses this provider, as the manual gives them. */
  get flags(): string[] {
    return [
      `--oidc-issuer=${this.issuer}`,
      '--oidc-client-id=logboom',
      `--oidc-client-secret-file=${this.secretFile}`,
      `--oidc-console-urls=${this.#consoleUrls.join(',')}`,
      `--oidc-scopes=${scopes}`,
      '--oidc-parameters=prompt=consent',
    ];
  }

  /** Restarts the provider with only a new key. */
  rotateKey(): void {
    this.key = newKey();
    const client = {
      client_id: 'logboom',
      client_secret: clientSecret,
      grant_types: ['authorization_code', 'refresh_token'],
      id_token_signed_response_alg: 'ES256',
      token_endpoint_auth_method: 'client_secret_post',
      redirect_uris: this.#consoleUrls.map((url) => `${url}/v1/sign-in/callback`),
    };
    const kinds = ['AccessToken', 'Grant', 'IdToken', 'Interaction', 'RefreshToken', 'Session'];
    this.#library = new Provider(this.issuer, {
      clients: [client],
      jwks: { keys: [this.key] },
      cookies: { keys: ['test'] },
      claims: { email: ['email'], profile: ['groups'] },
      features: { devInteractions: { enabled: false } },
      pkce: { required: () => true },
      rotateRefreshToken: true,
      ttl: Object.fromEntries(kinds.map((kind) => [kind, 3600])),
      findAccount: (_: unknown, sub: string) => {
        const groups = this.groups.get(sub);
        return groups && { accountId: sub, claims: () => ({ sub, email: `${sub}@example.com`, groups }) };
      },
    });
    this.#library.use(async (context, next) => {
      await next();
      if (context.path !== '/token' || context.body.refresh_token === undefined) return;
      this.refreshTokens.push(context.body.refresh_token);
      context.body = { ...context.body, ...(await this.alter?.(context.body)) };
    });
  }

  /** Returns a value for `alter` that changes claims of the ID token. */
  withClaims(claims: object, key = this.key): (answer: TokenAnswer) => Promise<TokenAnswer> {
    return async ({ id_token: token = '' }) => ({
      id_token: await new SignJWT({ ...decodeJwt(token), ...claims })
        .setProtectedHeader({ alg: 'ES256', kid: key.kid! })
        .sign({ ...key }),
    });
  }

  /** Does what a new browser would do, and returns the query of the redirect back. */
  async visit(start: string): Promise<string> {
    const cookies: string[] = [];
    let url = new URL(start);
    while (url.origin === this.issuer) {
      const method = url.pathname.startsWith('/interaction') ? 'POST' : 'GET';
      const response = await fetch(url, { method, redirect: 'manual', headers: { cookie: cookies.join('; ') } });
      const [text, location] = [await response.text(), response.headers.get('location')];
      if (location === null) throw new Error(text);
      cookies.unshift(...response.headers.getSetCookie().map((cookie) => cookie.replace(/;.*/, '')));
      url = new URL(location, url);
    }
    return url.search.slice(1);
  }

  readonly #serve: http.RequestListener = (request, response) => {
    const { url = '', method } = request;
    if (this.outage !== undefined && url.startsWith(this.outage))
      response.writeHead(this.outageStatus).end('A proxy says no.');
    else if (!url.startsWith('/interaction')) this.#library.callback()(request, response);
    else if (method === 'POST') void this.#admit(request, response);
    else response.setHeader('content-type', 'text/html').end('<form method="post"><button>Allow</button></form>');
  };

  async #admit(request: unknown, response: unknown): Promise<void> {
    const login = { accountId: this.account };
    const grant = new this.#library.Grant({ ...login, clientId: 'logboom' });
    grant.addOIDCScope(scopes);
    await this.#library.interactionFinished(request, response, { login, consent: { grantId: await grant.save() } });
  }
}
