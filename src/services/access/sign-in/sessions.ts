/**
 * Stores, renews and ends sign-ins (docs/decisions/0059-sign-in.md). A client holds the renewal token `HANDLE.SECRET`.
 * The handle stays, and the sign-in's id is derived from it. Each renewal replaces the secret, so a known handle with a
 * wrong secret shows that the token was copied (RFC 9700, section 4.14.2).
 */
import { Semaphore } from '../../../lib/async/semaphore.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { Audit } from '../../../server/api/index.js';
import { clusterTokenPrefix, digestOf, newToken } from '../../../server/auth/token-table.js';
import type { Configuration } from '../../../server/config/index.js';
import type { AccessToken, Renewal, SignIn, SignIns } from '../common/sign-ins.js';
import { noRole, refused } from './claims.js';
import type { Authentication, Grant, Provider } from './provider.js';
import { decrypt, derive, encrypt, newSecret } from './secrets.js';

export interface SessionParts {
  readonly environment: Pick<Environment, 'clock' | 'logger'>;
  readonly settings: Configuration['oidc'];
  readonly signIns: SignIns;
  readonly audit: Pick<Audit, 'record'>;
}

/** What a client is told. The times are relative, because its clock may be wrong. */
export interface Session {
  readonly name: string;
  readonly roles: readonly string[];
  readonly token: string;
  readonly renewInMs: number;
  readonly expiresInMs: number;
  /** A renewal moves the end if the provider ends idle sessions. */
  readonly endsInMs: number;
  /** This is absent while the client's stays valid, so that a late answer cannot bring back an old one. */
  readonly renewalToken?: string;
}

/** The JSON of `SignIn.state`. */
interface State {
  /** The `Secrets`, encrypted under the current secret. */
  readonly secrets: string;
  /** The current secret, encrypted under the previous one, for a client that has missed the last answer. */
  readonly successor?: { readonly secret: string; readonly untilUnixMs: number };
  /** One node at a time asks the provider, which may take a second use of its refresh token for theft. */
  readonly lease?: { readonly holder: string; readonly untilUnixMs: number } | undefined;
}

interface Secrets {
  readonly grant: Grant;
  readonly token: string;
  readonly expiresUnixMs: number;
  /** When the provider's refresh token was issued, and how long it lasts. */
  readonly refresh?: { readonly fromUnixMs: number; readonly lifetimeMs: number };
}

interface Opened {
  readonly signIn: SignIn;
  readonly state: State;
  readonly secret: string;
  readonly secrets: Secrets;
}

const graceMs = 60_000;
/** The lease covers the timeouts of a renewal's four requests to the provider, and a failover. */
const leaseMs = 30_000;
const leaseWaitMs = 5000;
const pollMs = 200;
/** A client whose renewal is overdue asks again after this time, which is well within the grace period. */
const retryMs = 10_000;

const idOf = (handle: string): string => derive(handle, 'id');

const storedToken = ({ token, expiresUnixMs }: Secrets): AccessToken => ({
  sha256: digestOf(token).toString('hex'),
  expiresUnixMs,
});

export class Sessions {
  readonly #parts: SessionParts;
  readonly #provider: Pick<Provider, 'confirm'>;
  /** Anybody can cause a lookup, and must not crowd out other calls between nodes. ingest.connections limits the waiters. */
  readonly #lookups = new Semaphore(4);

  constructor(parts: SessionParts, provider: Pick<Provider, 'confirm'>) {
    this.#parts = parts;
    this.#provider = provider;
  }

  /** @throws LogboomError SIGN_IN_REFUSED */
  async begin(person: Authentication, via: 'console' | 'cli', signal: AbortSignal): Promise<Session> {
    const { environment, settings, signIns, audit } = this.#parts;
    const { issuer, subject, name, groups = [], grant, grantLifetimeMs, refreshLifetimeMs } = person;
    const handle = newSecret();
    const secret = newSecret();
    const ageMsMax = Math.min(settings.maxAgeMs, Math.max(settings.tokenLifetimeMs, Math.floor(grantLifetimeMs)));
    const endsUnixMs = this.#nowMs + ageMsMax;
    const secrets = this.#newSecrets(grant, endsUnixMs, refreshLifetimeMs);
    const state = JSON.stringify({ secrets: await encrypt(secret, secrets) } satisfies State);
    const identity = { issuer, subject, name, groups };
    const signIn = await signIns
      .begin({ id: idOf(handle), identity, state, endsUnixMs, token: storedToken(secrets) }, signal)
      .catch(async (error: unknown) => {
        if (!isLogboomError(error, 'PERMISSION_DENIED')) throw error;
        const refusal = noRole(person, settings.groupsClaim);
        const event = { reason: refusal.facts['cause'], via, person: name, subject };
        await audit.record({ action: 'refuse-sign-in', ...event }, { caller: {} });
        throw refusal;
      });
    if (ageMsMax < settings.maxAgeMs)
      environment.logger.warn('a sign-in ends before oidc.maxAgeMs, because the provider gave no refresh token', {
        lifetimeMs: ageMsMax,
        advice: 'check oidc.scopes and oidc.parameters; see docs/operate/sign-in.md',
      });
    await audit.record({ action: 'sign-in', via, subject, roles: signIn.roles }, { caller: signIn });
    return { ...this.#sessionOf(signIn, secrets), renewalToken: `${handle}.${secret}` };
  }

  /**
   * Returns the current token, after replacing it if half of its life is over. So tabs and commands share one token.
   *
   * @throws LogboomError SIGN_IN_REFUSED once the sign-in has ended; after any other error it goes on
   */
  async renew(renewalToken: string, signal: AbortSignal): Promise<Session> {
    const { clock, logger } = this.#parts.environment;
    const [handle = '', presented = ''] = renewalToken.split('.');
    const deadlineMs = clock.monotonicMs() + leaseWaitMs;
    let opened = await this.#open(handle, presented, signal);
    const { token: before } = opened.secrets;
    try {
      while (opened.secrets.token === before && this.#dueUnixMs(opened.signIn, opened.secrets) <= this.#nowMs) {
        if (clock.monotonicMs() > deadlineMs)
          throw new LogboomError('SIGN_IN_UNAVAILABLE', 'another request is renewing this sign-in: try again');
        if ((opened.state.lease?.untilUnixMs ?? 0) > this.#nowMs) await sleep(clock, pollMs, signal);
        else await this.#rotate(opened);
        opened = await this.#open(handle, opened.secret, signal);
      }
    } catch (error) {
      if (!isLogboomError(error, 'SIGN_IN_UNAVAILABLE')) throw error;
      logger.warn('a sign-in cannot be renewed now', { person: opened.signIn.name, detail: error.message });
      if (opened.secrets.expiresUnixMs <= this.#nowMs) throw error;
    }
    const { signIn, secrets, secret } = opened;
    return {
      ...this.#sessionOf(signIn, secrets),
      ...(secret !== presented && { renewalToken: `${handle}.${secret}` }),
    };
  }

  /** The secret is not checked, because a wrong one ends the sign-in too. */
  async end(renewalToken: string, signal: AbortSignal): Promise<void> {
    const { signIns, audit } = this.#parts;
    const signIn = await this.#find(renewalToken.split('.')[0] ?? '', signal);
    if (signIn === undefined) return;
    await signIns.end(signIn.id, signal);
    await audit.record({ action: 'sign-out' }, { caller: signIn });
  }

  get #nowMs(): number {
    return Math.floor(this.#parts.environment.clock.wallMs());
  }

  async #find(handle: string, signal: AbortSignal): Promise<SignIn | undefined> {
    const release = await this.#lookups.acquire(1, signal);
    return this.#parts.signIns.get(idOf(handle), signal).finally(release);
  }

  async #open(handle: string, presented: string, signal: AbortSignal): Promise<Opened> {
    const signIn = await this.#find(handle, signal);
    if (signIn === undefined || signIn.endsUnixMs <= this.#nowMs)
      throw refused('ended', 'the sign-in has ended: sign in again');
    const state = JSON.parse(signIn.state) as State;
    const { successor } = state;
    const isInGrace = successor !== undefined && this.#nowMs < successor.untilUnixMs;
    const secret = (isInGrace ? await decrypt<string>(presented, successor.secret) : undefined) ?? presented;
    const secrets = await decrypt<Secrets>(secret, state.secrets);
    if (secrets !== undefined) return { signIn, state, secret, secrets };
    const message = 'the sign-in was ended, because an outdated copy of it was used: sign in again';
    return this.#refuse(signIn, refused('replay', message));
  }

  /** Does nothing if another request takes the lease first. A client that hangs up does not interrupt this. */
  async #rotate({ signIn, state, secret, secrets }: Opened): Promise<void> {
    const signal = AbortSignal.timeout(leaseMs);
    const lease = { holder: newSecret(), untilUnixMs: this.#nowMs + leaseMs };
    const leased = await this.#store(signIn, { ...state, lease }, signal);
    if (leased === undefined) return;
    let { grant } = secrets;
    const membership = await this.#provider
      .confirm(signIn, grant, (rotated) => (grant = rotated))
      .catch(async (error: unknown) => {
        if (isLogboomError(error, 'SIGN_IN_REFUSED')) return this.#refuse(signIn, error);
        const kept = await encrypt<Secrets>(secret, { ...secrets, grant });
        await this.#store(leased, { ...state, secrets: kept, lease: undefined }, signal);
        throw error;
      });
    const nextSecret = newSecret();
    const next = this.#newSecrets(grant, signIn.endsUnixMs, membership.refreshLifetimeMs);
    const successor = { secret: await encrypt(secret, nextSecret), untilUnixMs: this.#nowMs + graceMs };
    const change = { groups: membership.groups, token: storedToken(next) };
    const renewed = await this.#store(leased, { secrets: await encrypt(nextSecret, next), successor }, signal, change);
    if (renewed !== undefined && renewed.roles.join() !== signIn.roles.join())
      await this.#parts.audit.record(
        { action: 'change-roles', from: signIn.roles, to: renewed.roles },
        { caller: signIn },
      );
    // The table ends the sign-in of a person whose groups have no role.
    if (renewed === undefined && (await this.#parts.signIns.get(signIn.id, signal)) === undefined)
      await this.#refuse(signIn, noRole(membership, this.#parts.settings.groupsClaim));
  }

  /** Retries through a failover, because a refresh token that is not stored is lost. The version makes that safe. */
  async #store(
    { id, version }: SignIn,
    state: State,
    signal: AbortSignal,
    change: Pick<Renewal, 'groups' | 'token'> = {},
  ): Promise<SignIn | undefined> {
    const { signIns } = this.#parts;
    const renewal = { id, version, state: JSON.stringify(state), ...change };
    while (!signal.aborted) {
      try {
        // An earlier attempt may have succeeded without an answer.
        const stored = (await signIns.renew(renewal, signal)) ?? (await signIns.get(id, signal));
        return stored?.state === renewal.state ? stored : undefined;
      } catch (error) {
        if (!signal.aborted && !(isLogboomError(error) && error.retryable)) throw error;
        await sleep(this.#parts.environment.clock, pollMs, signal);
      }
    }
    throw new LogboomError('SIGN_IN_UNAVAILABLE', 'the cluster cannot store the renewal now: try again');
  }

  async #refuse(signIn: SignIn, refusal: LogboomError): Promise<never> {
    await this.#parts.signIns.end(signIn.id, AbortSignal.timeout(leaseMs));
    await this.#parts.audit.record({ action: 'sign-out', reason: refusal.facts['cause'] }, { caller: signIn });
    throw refusal;
  }

  /** A token does not outlast the refresh token, so that it is renewed while that is still possible. */
  #newSecrets(grant: Grant, endsUnixMs: number, lifetimeMs: number | undefined): Secrets {
    const fromUnixMs = this.#nowMs;
    const expiresUnixMs = Math.min(endsUnixMs, fromUnixMs + this.#tokenLifetimeMs(lifetimeMs));
    const refresh = lifetimeMs !== undefined && { refresh: { fromUnixMs, lifetimeMs } };
    return { grant, token: newToken(clusterTokenPrefix), expiresUnixMs, ...refresh };
  }

  #tokenLifetimeMs(refreshLifetimeMs = Infinity): number {
    return Math.min(this.#parts.settings.tokenLifetimeMs, refreshLifetimeMs);
  }

  #dueUnixMs({ endsUnixMs }: SignIn, { expiresUnixMs, refresh }: Secrets): number {
    const halfLifeMs = Math.floor(this.#tokenLifetimeMs(refresh?.lifetimeMs) / 2);
    return expiresUnixMs < endsUnixMs ? expiresUnixMs - halfLifeMs : endsUnixMs;
  }

  #sessionOf(signIn: SignIn, secrets: Secrets): Session {
    const nowMs = this.#nowMs;
    const { fromUnixMs = 0, lifetimeMs = Infinity } = secrets.refresh ?? {};
    const dueInMs = this.#dueUnixMs(signIn, secrets) - nowMs;
    const expiresInMs = secrets.expiresUnixMs - nowMs;
    return {
      name: signIn.name.replace(/^user=/, ''),
      roles: signIn.roles,
      token: secrets.token,
      renewInMs: dueInMs > 0 ? dueInMs : Math.min(retryMs, expiresInMs),
      expiresInMs,
      endsInMs: Math.min(signIn.endsUnixMs, fromUnixMs + lifetimeMs) - nowMs,
    };
  }
}
