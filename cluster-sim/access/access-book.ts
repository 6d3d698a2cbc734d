/** Knows what the operator was told about each token, and holds the authenticator of every node to it. */
import type { AccessChange } from '../../src/client/index.js';
import type { Environment } from '../../src/lib/base/ports/environment.js';
import { anyone, TokenAuthenticator, type Caller, type ClusterTokens } from '../../src/server/auth/authenticator.js';
import { TokenTable } from '../../src/server/auth/token-table.js';
import type { TableChecker } from '../checkers/table-checker.js';
import type { Verdict } from '../checkers/verdict.js';
import type { World } from '../engine/world.js';
import type { Plan } from '../plan.js';
import { RuleVersions } from './rule-versions.js';

interface Cluster {
  readonly world: World;
  readonly plan: Plan;
  readonly verdict: Verdict;
  readonly tables: TableChecker;
  count(what: string): void;
}

/** Many cuts last longer than this. */
export const cutOffMs = 2000;
/** A simulated clock runs up to a fifth slower. */
const lateMs = cutOffMs / 0.8;
/** The server allows for clocks that differ by a tenth. Here they differ by up to a half. */
const driftMs = 0.35 * cutOffMs;
const watchedMax = 20;

interface Told {
  readonly atMs: number;
  readonly confirmed: readonly number[];
}

export interface KnownToken {
  readonly name: string;
  readonly authorization: string;
  readonly created: Told;
  isRevoking?: true;
  revoked?: Told;
}

/** The simulator's other clients send no token, and may do everything. */
class WatchedAuthenticator extends TokenAuthenticator {
  /** The tokens with which a call is open. */
  readonly open = new Set<KnownToken>();
  /** A node listens only after its services have started. */
  isServing = false;

  override enter(...call: Parameters<TokenAuthenticator['enter']>): Caller {
    return call[1] === undefined ? anyone : super.enter(...call);
  }

  override follow(cluster: ClusterTokens): void {
    this.isServing = true;
    super.follow(cluster);
  }
}

export class AccessBook {
  readonly rules: RuleVersions;
  readonly #cluster: Cluster;
  readonly #processes = new Map<number, (check: (authenticator: WatchedAuthenticator) => void) => void>();
  readonly #tokens: KnownToken[] = [];
  #secrets = 0;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.rules = new RuleVersions(cluster);
  }

  /** @param inProcess runs a function once the process is not paused, unless it has died */
  authenticatorOf(nodeId: number, environment: Environment, inProcess: (run: () => void) => void): TokenAuthenticator {
    const makeToken = (prefix = ''): string => `${prefix}${(this.#secrets += 1)}`;
    const authenticator = new WatchedAuthenticator(environment, new TokenTable([]), makeToken);
    this.#processes.set(nodeId, (check) => inProcess(() => authenticator.isServing && check(authenticator)));
    return authenticator;
  }

  created(name: string, answer: AccessChange & { readonly token: string }): KnownToken {
    const token = { name, authorization: `Bearer ${answer.token}`, created: this.#told(answer) };
    if (this.#tokens.push(token) > watchedMax) this.#tokens.shift();
    this.check();
    return token;
  }

  /** @param change is undefined if an earlier attempt has revoked the token, and its answer was lost */
  revoked(token: KnownToken, change: AccessChange | undefined): void {
    token.revoked = this.#told(change);
    this.#cluster.count(change?.unconfirmedNodes.length === 0 ? 'revocations confirmed' : 'revocations unconfirmed');
    this.check();
  }

  appliedRules(version: number, unconfirmedNodes: AccessChange['unconfirmedNodes']): void {
    this.rules.applied(version, this.#told({ unconfirmedNodes }).confirmed);
  }

  check(): void {
    this.rules.check();
    for (const [nodeId, visit] of this.#processes) {
      visit((authenticator) => {
        authenticator.endExpired();
        for (const token of this.#tokens) this.#checkToken(nodeId, authenticator, token);
      });
    }
  }

  #checkToken(nodeId: number, authenticator: WatchedAuthenticator, token: KnownToken): void {
    const { world, verdict } = this.#cluster;
    const { open } = authenticator;
    const binds = (told: Told | undefined, afterMs: number): boolean =>
      told !== undefined && (told.confirmed.includes(nodeId) || world.nowMs > told.atMs + afterMs);
    const reason = authenticator.refusalOf('Tail', token.authorization)?.reason;
    if (binds(token.revoked, lateMs) && (reason === undefined || open.has(token))) {
      const how = reason === undefined ? 'accepts' : 'keeps a call open for';
      verdict.broken(
        'revoked-tokens-are-refused',
        `node ${nodeId} ${how} ${token.name}, revoked ${JSON.stringify(token.revoked)}`,
      );
    }
    if (reason === 'TOKEN_INVALID' && !token.isRevoking && binds(token.created, driftMs))
      verdict.broken(
        'valid-tokens-are-not-denied',
        `node ${nodeId} calls ${token.name} invalid, created ${JSON.stringify(token.created)}`,
      );
    if (reason !== undefined || open.has(token)) return;
    open.add(token);
    authenticator.enter('Tail', token.authorization, (error) => {
      open.delete(token);
      this.#cluster.count(`calls ended with ${error.reason}`);
    });
  }

  /** An answer speaks only of the members that its node knows. Those include the founders, until they are removed. */
  #told(change: Pick<AccessChange, 'unconfirmedNodes'> | undefined): Told {
    const { world, plan, tables } = this.#cluster;
    const members = plan.initialVoters.filter((id) =>
      [...(tables.newest?.nodes.values() ?? [])].some((node) => node.id === id && node.state !== 'removed'),
    );
    return { atMs: world.nowMs, confirmed: members.filter((id) => change?.unconfirmedNodes.includes(id) === false) };
  }
}
