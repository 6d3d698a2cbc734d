/**
 * The authorization code flow. State, nonce and PKCE verifier are derived from a flow token that only the client keeps,
 * so any node can finish a flow, and none remembers anything before the provider has vouched for a person.
 */
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { LogRate } from '../../../lib/base/log-rate.js';
import { refused } from './claims.js';
import { Provider, type Authentication, type FlowChecks } from './provider.js';
import { derive, newSecret } from './secrets.js';
import { Sessions, type Session, type SessionParts } from './sessions.js';

/** Anybody can make a node present a code to the provider, so only this many are presented at a time. */
const exchangesMax = 64;
const logIntervalMs = 10_000;

export class SignInFlow {
  readonly sessions: Sessions;
  readonly #environment: SessionParts['environment'];
  readonly #provider: Provider;
  readonly #logRate = new LogRate(logIntervalMs);
  #exchanges = 0;

  /** @throws LogboomError CONFIGURATION_INVALID */
  constructor(parts: SessionParts) {
    this.#environment = parts.environment;
    this.#provider = new Provider(parts.settings, parts.environment.clock);
    this.sessions = new Sessions(parts, this.#provider);
  }

  /**
   * @param consoleUrl one of `oidc.consoleUrls`
   * @param commandPort where `logboom login` listens, or 0 if it does not; undefined for the console
   */
  async start(consoleUrl: string, commandPort?: number): Promise<{ url: string; flowToken: string }> {
    const flowToken = `${commandPort === undefined ? '' : `cli.${commandPort}.`}${newSecret()}`;
    return { url: await this.#provider.authorizationUrl(checksOf(consoleUrl, flowToken)).catch(this.#log), flowToken };
  }

  /** @throws LogboomError SIGN_IN_REFUSED, SIGN_IN_UNAVAILABLE */
  async finish(consoleUrl: string, flowToken: string, response: string, signal: AbortSignal): Promise<Session> {
    const person = await this.#authenticate(consoleUrl, flowToken, response).catch(this.#log);
    return this.sessions.begin(person, flowToken.startsWith('cli.') ? 'cli' : 'console', signal);
  }

  async #authenticate(consoleUrl: string, flowToken: string, response: string): Promise<Authentication> {
    const checks = checksOf(consoleUrl, flowToken);
    // Anybody can derive the state of an empty token, and could then sign a stranger's browser in as themselves.
    if (flowToken === '' || new URLSearchParams(response).get('state') !== checks.state)
      throw refused('state', 'this sign-in was begun elsewhere, or too long ago: sign in again');
    if (this.#exchanges >= exchangesMax)
      throw new LogboomError('SIGN_IN_UNAVAILABLE', `${exchangesMax} sign-ins are under way on this node: try again`);
    this.#exchanges += 1;
    return this.#provider.authenticate(response, checks).finally(() => (this.#exchanges -= 1));
  }

  /** These failures are not audited, because a stranger must not be able to write to the cluster. */
  readonly #log = (error: unknown): never => {
    const { clock, logger } = this.#environment;
    const heldBack = this.#logRate.take(clock.monotonicMs());
    if (heldBack !== undefined && isLogboomError(error))
      logger.warn('a sign-in failed', { reason: error.reason, detail: error.message, heldBack });
    throw error;
  };
}

function checksOf(consoleUrl: string, flowToken: string): FlowChecks {
  // The prefix tells the console to pass the response on to the command.
  const prefix = flowToken.slice(0, flowToken.lastIndexOf('.') + 1);
  return {
    redirectUri: `${consoleUrl}v1/sign-in/callback`,
    state: prefix + derive(flowToken, 'state'),
    nonce: derive(flowToken, 'nonce'),
    verifier: derive(flowToken, 'verifier'),
  };
}
