/** Talks to the OpenID provider. Nothing is fetched before the first sign-in, so a node starts without it. */
import { readFileSync } from 'node:fs';
import * as jose from 'jose';
import * as client from 'openid-client';
import { secureBaseUrl } from '../../../lib/base/address.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import { decodeTextFile } from '../../../lib/base/text-file.js';
import { proxyNote } from '../../../lib/platform/outgoing/proxy-rule.js';
import { smallFetch } from '../../../lib/platform/outgoing/small-fetch.js';
import type { Configuration } from '../../../server/config/index.js';
import type { Identity } from '../common/sign-ins.js';
import { groupsIn, hasOverage, nameIn, refused, type Claims, type Membership } from './claims.js';

/** The values that tie the provider's response to one request. */
export interface FlowChecks {
  readonly redirectUri: string;
  readonly state: string;
  readonly nonce: string;
  readonly verifier: string;
}

/** The provider's token with which it can be asked about the person again. */
export interface Grant {
  readonly kind: 'refresh' | 'access';
  readonly token: string;
  readonly areGroupsInIdToken: boolean;
}

export interface Confirmation extends Membership {
  /** How long the refresh token lasts, if the provider says. Each renewal may extend it. */
  readonly refreshLifetimeMs?: number | undefined;
}

export interface Authentication extends Confirmation, Omit<Identity, 'groups'> {
  readonly grant: Grant;
  /** How long the grant can be used, as far as is known. */
  readonly grantLifetimeMs: number;
}

interface Discovered {
  readonly config: client.Configuration;
  readonly keys: jose.RemoteJWKSet;
}

type Tokens = client.TokenEndpointResponse & client.TokenEndpointResponseHelpers;

const requestTimeoutMs = 5000;
const discoveryLifetimeMs = 10 * 60_000;

export class Provider {
  readonly #settings: Configuration['oidc'];
  readonly #clock: Clock;
  #discovery: { readonly result: Promise<Discovered>; readonly untilMs: number } | undefined;

  /** @throws LogboomError CONFIGURATION_INVALID if a file cannot be read */
  constructor(settings: Configuration['oidc'], clock: Clock) {
    this.#settings = settings;
    this.#clock = clock;
    this.#read('clientSecretFile');
    this.#read('caFile');
  }

  /** @throws LogboomError SIGN_IN_UNAVAILABLE */
  async authorizationUrl({ redirectUri, state, nonce, verifier }: FlowChecks): Promise<string> {
    const { config } = await this.#discovered();
    return client.buildAuthorizationUrl(config, {
      ...this.#settings.parameters,
      redirect_uri: redirectUri,
      scope: [...new Set(['openid', ...(this.#settings.scopes.match(/[^\s,]+/g) ?? [])])].join(' '),
      state,
      nonce,
      code_challenge: await client.calculatePKCECodeChallenge(verifier),
      code_challenge_method: 'S256',
    }).href;
  }

  /**
   * @param response the query with which the provider sent the browser back
   * @throws LogboomError SIGN_IN_REFUSED, SIGN_IN_UNAVAILABLE
   */
  async authenticate(response: string, { redirectUri, state, nonce, verifier }: FlowChecks): Promise<Authentication> {
    const { config, keys } = await this.#discovered();
    const { groupsClaim, nameClaim } = this.#settings;
    try {
      const checks = { expectedState: state, expectedNonce: nonce, pkceCodeVerifier: verifier };
      const tokens = await client.authorizationCodeGrant(config, new URL(`?${response}`, redirectUri), checks);
      const id = await verifiedClaims(tokens, keys);
      if (id === undefined) throw new Error('it has no ID token');
      const areGroupsInIdToken = groupsIn(id, groupsClaim) !== undefined;
      const isComplete = areGroupsInIdToken && nameIn(id, nameClaim) !== undefined;
      const claims = isComplete ? id : { ...(await userInfo(config, tokens.access_token, id.sub)), ...id };
      const { refresh_token: refreshToken, access_token: accessToken, expires_in: seconds = 0 } = tokens;
      const accessLifetimeMs = config.serverMetadata().userinfo_endpoint === undefined ? 0 : seconds * 1000;
      return {
        issuer: id.iss,
        subject: id.sub,
        name: nameIn(claims, nameClaim) ?? nameIn(claims, 'preferred_username') ?? id.sub,
        groups: groupsIn(claims, groupsClaim),
        hasOverage: hasOverage(claims, groupsClaim),
        grant: { kind: refreshToken ? 'refresh' : 'access', token: refreshToken ?? accessToken, areGroupsInIdToken },
        grantLifetimeMs: refreshToken ? Infinity : accessLifetimeMs,
        refreshLifetimeMs: refreshToken ? refreshLifetimeOf(tokens) : undefined,
      };
    } catch (error) {
      throw failureOf(error);
    }
  }

  /**
   * Asks whether the person may still sign in, and for their groups.
   *
   * @param onRotation receives a new grant, which must be kept even if a later step fails
   * @throws LogboomError SIGN_IN_REFUSED, SIGN_IN_UNAVAILABLE
   */
  async confirm(
    { issuer, subject }: Pick<Identity, 'issuer' | 'subject'>,
    grant: Grant,
    onRotation: (grant: Grant) => void,
  ): Promise<Confirmation> {
    const { config, keys } = await this.#discovered();
    const { groupsClaim } = this.#settings;
    // One provider's token must not be sent to the next.
    if (issuer !== config.serverMetadata().issuer) throw refused('provider', 'the provider has changed: sign in again');
    try {
      const tokens = grant.kind === 'refresh' ? await client.refreshTokenGrant(config, grant.token) : undefined;
      if (tokens?.refresh_token !== undefined) onRotation({ ...grant, token: tokens.refresh_token });
      const id = tokens && (await verifiedClaims(tokens, keys));
      if (id !== undefined && id.sub !== subject) throw new Error('it is about another person');
      const groups =
        groupsIn(id ?? {}, groupsClaim) ??
        groupsIn(await userInfo(config, tokens?.access_token ?? grant.token, subject), groupsClaim);
      // Providers omit an empty claim, so a missing one means no groups, unless its ID token is missing too.
      const isUnknown = id === undefined && grant.areGroupsInIdToken;
      return {
        groups: groups ?? (isUnknown ? undefined : []),
        hasOverage: hasOverage(id ?? {}, groupsClaim),
        refreshLifetimeMs: tokens && refreshLifetimeOf(tokens),
      };
    } catch (error) {
      throw failureOf(error);
    }
  }

  #discovered(): Promise<Discovered> {
    const nowMs = this.#clock.monotonicMs();
    if (this.#discovery !== undefined && nowMs < this.#discovery.untilMs) return this.#discovery.result;
    const result = this.#discover().catch((error: unknown) => {
      this.#discovery = undefined;
      const cause = innermost(error);
      throw isLogboomError(cause) ? cause : unavailable(`${cause.message}; check oidc.issuer`);
    });
    this.#discovery = { result, untilMs: nowMs + discoveryLifetimeMs };
    return result;
  }

  async #discover(): Promise<Discovered> {
    const { issuer, clientId } = this.#settings;
    const config = await client.discovery(new URL(issuer), clientId, undefined, this.#identify, {
      [client.customFetch]: (url, { method, headers, body }) =>
        this.#fetch(url, method, headers, (body as URLSearchParams | undefined)?.toString()),
      // The settings allow plain HTTP only on loopback.
      execute: new URL(issuer).protocol === 'http:' ? [client.allowInsecureRequests] : [],
    });
    const { issuer: named, jwks_uri: keysUrl = '' } = config.serverMetadata();
    // The library accepts Entra's endpoint for all tenants, where any tenant could assert any role.
    if (secureBaseUrl(named) !== secureBaseUrl(issuer)) throw new Error(`it calls itself ${named}`);
    const keys = jose.createRemoteJWKSet(new URL(keysUrl), {
      // ID tokens come straight from the provider, so no stranger can cause fetches with unknown keys.
      cooldownDuration: 0,
      [jose.customFetch]: (url, { headers }) => this.#fetch(url, 'GET', Object.fromEntries(headers)),
    });
    return { config, keys };
  }

  readonly #identify: client.ClientAuth = (...request) => {
    const secret = this.#read('clientSecretFile');
    // Providers disagree on how a secret is escaped in the header, so the body is preferred.
    const isPosted = request[0].token_endpoint_auth_methods_supported?.includes('client_secret_post');
    const withSecret = isPosted ? client.ClientSecretPost : client.ClientSecretBasic;
    (secret === undefined ? client.None() : withSecret(secret))(...request);
  };

  async #fetch(url: string, method: string, headers: Record<string, string>, body?: string): Promise<Response> {
    const signal = AbortSignal.timeout(requestTimeoutMs);
    try {
      const tls = { extraCa: this.#read('caFile') };
      const response = await smallFetch(new URL(url), { method, headers, body, signal, tls });
      // Other answers come from an outage or a proxy, and must not end anybody's sign-in.
      const type = response.headers.get('content-type') ?? 'no content';
      const isOAuth = /json|jwt/.test(type) || response.headers.has('www-authenticate');
      if (!isOAuth || ![200, 400, 401, 403].includes(response.status))
        throw new Error(`status ${response.status}, ${type}`);
      return response;
    } catch (error) {
      const { message, code } = error as NodeJS.ErrnoException;
      const advice = message.includes('certificate') ? '; check oidc.caFile' : '';
      const note = proxyNote(new URL(url), error);
      throw unavailable(`${url}: ${signal.aborted ? 'no answer in time' : message || code}${advice}${note}`);
    }
  }

  /** A file is read for each use, so that it can be replaced without a restart. */
  #read(name: 'clientSecretFile' | 'caFile'): string | undefined {
    const file = this.#settings[name];
    if (file === '') return undefined;
    try {
      const text = decodeTextFile(readFileSync(file)).trim();
      if (text === '') throw new Error('it is empty');
      return text;
    } catch (error) {
      throw new LogboomError('CONFIGURATION_INVALID', `oidc.${name} cannot be used: ${(error as Error).message}`);
    }
  }
}

/** openid-client has checked issuer, audience, times and nonce. A key set admits no unsigned or symmetric token. */
async function verifiedClaims(tokens: Tokens, keys: jose.RemoteJWKSet): Promise<client.IDToken | undefined> {
  if (tokens.id_token !== undefined) await jose.compactVerify(tokens.id_token, keys);
  return tokens.claims();
}

/** Keycloak sends this field, and 0 for a token that does not expire. */
function refreshLifetimeOf({ refresh_expires_in: given }: Tokens): number | undefined {
  const seconds = Math.floor(Number(given));
  return seconds > 0 ? seconds * 1000 : undefined;
}

async function userInfo(config: client.Configuration, accessToken: string, subject: string): Promise<Claims> {
  if (config.serverMetadata().userinfo_endpoint === undefined) return {};
  return client.fetchUserInfo(config, accessToken, subject);
}

const unavailable = (problem: string): LogboomError =>
  new LogboomError('SIGN_IN_UNAVAILABLE', `the identity provider cannot be used now: ${problem}`);

const innermost = (error: unknown): Error =>
  (error as Error).cause instanceof Error ? innermost((error as Error).cause) : (error as Error);

/** The result has no cause, because the libraries' errors hold the provider's tokens, and causes get logged. */
function failureOf(thrown: unknown): LogboomError {
  const error = innermost(thrown);
  if (isLogboomError(error)) return error.reason === 'SIGN_IN_UNAVAILABLE' ? error : unavailable(error.message);
  const answer =
    error instanceof client.WWWAuthenticateChallengeError
      ? error.cause[0]?.parameters
      : error instanceof client.ResponseBodyError || error instanceof client.AuthorizationResponseError
        ? error
        : undefined;
  if (answer === undefined) return refused('invalid-response', `the provider's answer is not valid: ${error.message}`);
  const said = [answer.error ?? 'unauthorized', answer.error_description].filter(Boolean).join(': ').slice(0, 300);
  if (answer.error === 'temporarily_unavailable' || answer.error === 'server_error') return unavailable(said);
  if (answer.error === 'invalid_client' || answer.error === 'unauthorized_client')
    return unavailable(`${said}; check oidc.clientId and oidc.clientSecretFile`);
  return refused('provider', `the provider refused (${said}): sign in again`);
}
