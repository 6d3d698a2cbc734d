/** Authenticates callers by their tokens, and checks their permissions. */
import { LogboomError, outcomeUnknown } from '../../lib/base/errors.js';
import { topicOfStream } from '../../lib/base/shards.js';
import { LogRate } from '../../lib/base/log-rate.js';
import { NodePasses } from './node-passes.js';
import {
  matchesStreamPattern,
  type ClusterPermission,
  type Requirement,
  type StreamPermission,
} from './permissions.js';
import { clusterTokenPrefix, digestOf, newToken, type TokenTable } from './token-table.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import type { Counter, Gauge } from '../../lib/base/ports/metrics.js';
import type { Rights, TokenEntry } from './tokens-file.js';

/** The authenticated caller of one call. */
export interface Caller {
  /** Whether tokens are off, so that everything is allowed and no check is needed. */
  readonly isUnlimited: boolean;
  /** The token's name; undefined when tokens are off. */
  readonly name?: string;
  readonly entry?: TokenEntry;
  /** `rateLimit` and `concurrentQueries` are the token's current limits. */
  readonly rateLimit?: number | undefined;
  readonly concurrentQueries?: number | undefined;
  /** Whether the token has `read` on any pattern of streams; undefined when tokens are off. */
  readonly mayReadSome?: boolean;
  /**
   * Checks a method's requirement. For a requirement on an agent group, `stream` is the group's name.
   *
   * @throws LogboomError PERMISSION_DENIED
   */
  require(requirement: Requirement, stream: string): void;
  /** Whether the caller has one of the permissions on the stream. A shard has the permissions of its topic. */
  mayOn(stream: string, anyOf: readonly StreamPermission[]): boolean;
  mayOnCluster(anyOf: readonly ClusterPermission[]): boolean;
  /** Whether the caller may read all that the named token or user may. It is false for one who has left. */
  readsAllOf?(name: string): boolean;
  /** Call this when the call has completely ended. */
  leave(): void;
}

type OnFileChange = (before: readonly TokenEntry[], after: readonly TokenEntry[]) => void;

export interface Authenticator {
  /** Whether tokens are off. */
  readonly isOpen: boolean;
  /** Alerts and erasures use `passes` and `readRightsOf`. Both are absent while tokens are off. */
  readonly passes?: NodePasses;
  /**
   * Returns a test for the topics that the named token or user may read now, or undefined if they are unknown or have
   * expired.
   *
   * @throws LogboomError ACCESS_UNAVAILABLE
   */
  readRightsOf?(name: string): ((topic: string) => boolean) | undefined;
  /** Calls back at each reload of the tokens file. */
  watchFile?(onChange: OnFileChange): void;
  /** Returns the error for a caller with this header, or undefined if authentication succeeds. */
  refusalOf(method: string, authorization: string | undefined): LogboomError | undefined;
  /**
   * @param authorization the value of the `authorization` header
   * @param end ends the call with an error, when its token is revoked, expires, or loses a permission that the call
   *   needs
   * @throws LogboomError TOKEN_MISSING, TOKEN_INVALID, TOKEN_EXPIRED, ACCESS_UNAVAILABLE
   */
  enter(method: string, authorization: string | undefined, end: (error: LogboomError) => void): Caller;
}

/** This node's copy of the tokens and users that the cluster stores. */
export interface ClusterTokens {
  /** Whether the copy is too old to act on. */
  readonly isStale: boolean;
  findDigest(digest: Buffer): TokenEntry | undefined;
  /** Returns the rights of a token or a user, and when they end. */
  named(name: string): (Rights & Expiring) | undefined;
  /** Whether a token that the copy lacks certainly does not exist. If that is open, the node goes to find out. */
  confirmAbsence(): boolean;
}

type Expiring = Pick<TokenEntry, 'expiresUnixMs'>;

export const anyone: Caller = {
  isUnlimited: true,
  require: () => {},
  mayOn: () => true,
  mayOnCluster: () => true,
  leave: () => {},
};

/** The authenticator of a node without tokens, which allows everything. */
export const openAuthenticator: Authenticator = { isOpen: true, refusalOf: () => undefined, enter: () => anyone };

/** A refusal of the same reason is logged at most this often. */
const logIntervalMs = 10_000;
/** The limit on the streams for which a session caches its permission. When the cache is full, it is cleared. */
const rememberedStreamsMax = 1000;
/** Error messages cut a name to this length, because it has not been validated yet. */
const shownNameMax = 300;

export class TokenAuthenticator implements Authenticator {
  readonly isOpen = false;
  readonly passes: NodePasses;
  readonly makeToken: typeof newToken;
  /** Whether the tokens file is invalid or unreadable, so that `fileTokens` are those of an earlier version. */
  isFileRefused = false;
  readonly #environment: Pick<Environment, 'clock' | 'logger'>;
  readonly #refused: Counter;
  readonly #tokens: Gauge;
  readonly #logRates = new Map<string, LogRate>();
  readonly #callers = new Set<TokenCaller>();
  #table: TokenTable;
  #cluster: ClusterTokens | undefined;
  #onFileChange: OnFileChange | undefined;

  /** @param makeToken lets the simulator do without real random numbers */
  constructor(environment: Pick<Environment, 'clock' | 'logger' | 'metrics'>, table: TokenTable, makeToken = newToken) {
    this.makeToken = makeToken;
    this.passes = new NodePasses(makeToken());
    this.#environment = environment;
    this.#refused = environment.metrics.counter(
      'logboom_security_refused_total',
      'Calls, and appends within sessions, rejected for lack of a valid token or a permission, by reason.',
    );
    this.#tokens = environment.metrics.gauge('logboom_security_tokens', 'Tokens in the currently loaded tokens file.');
    this.#table = table;
    this.#tokens.set(table.size);
  }

  get fileTokens(): TokenTable {
    return this.#table;
  }

  enter(method: string, authorization: string | undefined, end: (error: LogboomError) => void): Caller {
    const found = this.#find(authorization);
    if ('refusal' in found) throw this.#refuse(found.refusal, method);
    const { digest, entry } = found;
    const caller = new TokenCaller(digest, entry, {
      end,
      refuse: (error) => this.#refuse(error, method),
      leave: () => void this.#callers.delete(caller),
      holdersOf: (name) => this.#holdersOf(name),
    });
    this.#callers.add(caller);
    return caller;
  }

  readRightsOf(name: string): ((topic: string) => boolean) | undefined {
    if (this.#table.named(name) === undefined && this.#cluster?.isStale) throw accessUnavailable();
    const holders = this.#holdersOf(name);
    // If the file and the cluster both have the name, neither token may borrow the other's rights.
    return holders && ((topic) => holders.every((holder) => isGranted(holder, topic, ['read'])));
  }

  /** Returns undefined if the name is unknown or has expired, or if only a stale copy has it. */
  #holdersOf(name: string): Rights[] | undefined {
    if (this.#table.named(name) === undefined && this.#cluster?.isStale) return undefined;
    const holders = [this.#table.named(name), this.#cluster?.named(name)].filter((holder) => holder !== undefined);
    return holders.length === 0 || holders.some((holder) => this.#hasExpired(holder)) ? undefined : holders;
  }

  refusalOf(method: string, authorization: string | undefined): LogboomError | undefined {
    const found = this.#find(authorization);
    return 'refusal' in found ? this.#refuse(found.refusal, method) : undefined;
  }

  #find(
    authorization: string | undefined,
  ): { readonly digest: Buffer; readonly entry: TokenEntry } | { readonly refusal: LogboomError } {
    const token = bearerOf(authorization);
    if (token === undefined) return { refusal: tokenMissing(authorization) };
    const digest = digestOf(token);
    const entry = this.#lookUp(digest);
    if (entry !== undefined) return entry instanceof LogboomError ? { refusal: entry } : { digest, entry };
    // Senders discard their data when a token is called invalid, so a node says that only if it knows.
    const mayExist = token.startsWith(clusterTokenPrefix) && this.#cluster?.confirmAbsence() === false;
    return { refusal: mayExist ? accessUnavailable() : tokenInvalid() };
  }

  /** Returns undefined for an unknown token, and an error for one that cannot be used now. */
  #lookUp(digest: Buffer): TokenEntry | LogboomError | undefined {
    const local = this.#table.findDigest(digest) ?? this.passes.findDigest(digest);
    const entry = local ?? this.#cluster?.findDigest(digest);
    if (entry === undefined) return undefined;
    if (local === undefined && this.#cluster?.isStale) return accessUnavailable();
    return this.#hasExpired(entry) ? tokenExpired(entry) : entry;
  }

  watchFile(onChange: OnFileChange): void {
    this.#onFileChange = onChange;
  }

  /** Switches to a new tokens file. Calls in progress that it no longer allows end at once. */
  replace(table: TokenTable): void {
    this.#onFileChange?.([...this.#table.entries], [...table.entries]);
    this.#table = table;
    this.#tokens.set(table.size);
    this.#review();
  }

  /** Call this whenever the copy has changed. Calls in progress that it no longer allows end at once. */
  follow(cluster: ClusterTokens): void {
    this.#cluster = cluster;
    this.#review();
  }

  #review(): void {
    for (const caller of this.#callers) {
      const entry = this.#lookUp(caller.digest) ?? tokenInvalid();
      const failure = entry instanceof LogboomError ? entry : caller.become(entry);
      if (failure !== undefined) this.#end(caller, failure);
    }
  }

  /** Ends the calls whose tokens have expired, or can no longer be checked. Call it about once per second. */
  endExpired(): void {
    if (this.#cluster?.isStale) this.#review();
    for (const caller of this.#callers) {
      if (this.#hasExpired(caller.entry)) this.#end(caller, tokenExpired(caller.entry));
    }
  }

  #end(caller: TokenCaller, error: LogboomError): void {
    this.#callers.delete(caller);
    // The outcome is unknown, because the request may already have been executed.
    caller.end(outcomeUnknown(caller.refused(error)));
  }

  #hasExpired({ expiresUnixMs }: Expiring): boolean {
    return expiresUnixMs !== undefined && expiresUnixMs <= this.#environment.clock.wallMs();
  }

  /** Counts and logs the rejection, and returns the error. */
  #refuse(error: LogboomError, method: string): LogboomError {
    const { clock, logger } = this.#environment;
    const { reason } = error;
    this.#refused.add(1, { reason });
    let rate = this.#logRates.get(reason);
    if (rate === undefined) this.#logRates.set(reason, (rate = new LogRate(logIntervalMs)));
    const heldBack = rate.take(clock.monotonicMs());
    if (heldBack !== undefined) logger.warn('call rejected', { method, reason, detail: error.message, heldBack });
    return error;
  }
}

interface CallerParts {
  readonly end: (error: LogboomError) => void;
  readonly refuse: (error: LogboomError) => LogboomError;
  readonly leave: () => void;
  readonly holdersOf: (name: string) => readonly Rights[] | undefined;
}

/**
 * A call with a valid token. It remembers its requirement, so that it can be ended when the token loses that
 * permission. A session checks each of its streams only once.
 */
class TokenCaller implements Caller {
  readonly isUnlimited = false;
  readonly digest: Buffer;
  readonly end: (error: LogboomError) => void;
  readonly refused: (error: LogboomError) => LogboomError;
  readonly leave: () => void;
  entry: TokenEntry;
  readonly #holdersOf: CallerParts['holdersOf'];
  /** The permission that the whole call depends on. */
  #condition: { readonly requirement: Requirement; readonly stream: string } | undefined;
  /** Streams on which messages of the session were allowed. */
  readonly #allowed = new Set<string>();

  constructor(digest: Buffer, entry: TokenEntry, { end, refuse, leave, holdersOf }: CallerParts) {
    this.#holdersOf = holdersOf;
    this.digest = digest;
    this.entry = entry;
    this.end = end;
    this.refused = refuse;
    this.leave = leave;
  }

  get name(): string {
    return this.entry.name;
  }

  get mayReadSome(): boolean {
    return this.entry.grants.some(({ rights }) => rights.includes('read'));
  }

  get rateLimit(): number | undefined {
    return this.entry.rateLimit;
  }

  get concurrentQueries(): number | undefined {
    return this.entry.concurrentQueries;
  }

  require(requirement: Requirement, stream: string): void {
    if (requirement.on === 'each-message' && this.#allowed.has(stream)) return;
    const failure = this.#failureOf(requirement, stream);
    if (failure !== undefined) throw this.refused(failure);
    if (requirement.on !== 'each-message') {
      this.#condition = { requirement, stream };
      return;
    }
    if (this.#allowed.size >= rememberedStreamsMax) this.#allowed.clear();
    this.#allowed.add(stream);
  }

  mayOn(stream: string, anyOf: readonly StreamPermission[]): boolean {
    return isGranted(this.entry, topicOfStream(stream), anyOf);
  }

  mayOnCluster(anyOf: readonly ClusterPermission[]): boolean {
    return this.entry.cluster.some((right) => anyOf.includes(right));
  }

  readsAllOf(name: string): boolean {
    const isCovered = ({ streams, rights }: Rights['grants'][number]): boolean =>
      !rights.includes('read') || streams.every((pattern) => isGranted(this.entry, pattern, ['read']));
    return this.#holdersOf(name)?.some(({ grants }) => grants.every(isCovered)) ?? false;
  }

  /** Switches to the token's current entry. Returns an error if the call is no longer allowed. */
  become(entry: TokenEntry): LogboomError | undefined {
    this.entry = entry;
    this.#allowed.clear();
    return this.#condition && this.#failureOf(this.#condition.requirement, this.#condition.stream);
  }

  #failureOf(requirement: Requirement, stream: string): LogboomError | undefined {
    const { name } = this.entry;
    switch (requirement.on) {
      case 'token':
        return undefined;
      case 'cluster':
        return this.mayOnCluster(requirement.anyOf) ? undefined : clusterDenied(name, requirement.anyOf);
      case 'group':
        return this.entry.agentGroups?.some((pattern) => matchesStreamPattern(pattern, stream))
          ? undefined
          : groupDenied(name, stream);
      case 'stream':
      case 'each-message':
        return this.mayOn(stream, requirement.anyOf) ? undefined : streamDenied(name, requirement.anyOf, stream);
    }
  }
}

function isGranted({ grants }: Rights, topic: string, anyOf: readonly StreamPermission[]): boolean {
  return grants.some(
    ({ streams, rights }) =>
      rights.some((right) => anyOf.includes(right)) && streams.some((pattern) => matchesStreamPattern(pattern, topic)),
  );
}

/** Returns the token of `Bearer TOKEN` (RFC 6750, section 2.1), or undefined if there is none. */
function bearerOf(authorization: string | undefined): string | undefined {
  return authorization === undefined ? undefined : /^Bearer +([^\s]+) *$/i.exec(authorization)?.[1];
}

function tokenMissing(authorization: string | undefined): LogboomError {
  const what =
    authorization === undefined ? 'the call carries no token' : 'the authorization of the call is not "Bearer TOKEN"';
  return new LogboomError('TOKEN_MISSING', `${what}: send one as the metadata "authorization: Bearer TOKEN"`);
}

function tokenInvalid(): LogboomError {
  return new LogboomError('TOKEN_INVALID', 'the node does not know the token: it is mistyped, or was revoked');
}

function accessUnavailable(): LogboomError {
  const message =
    "the node cannot check the cluster's tokens now, because it is starting or is cut off from a majority: retry, or use a token of the tokens file";
  return new LogboomError('ACCESS_UNAVAILABLE', message, { retryAfterMs: 250 });
}

function tokenExpired({ name, expiresUnixMs = 0 }: TokenEntry): LogboomError {
  const at = new Date(expiresUnixMs).toISOString();
  return new LogboomError('TOKEN_EXPIRED', `token ${name} was valid until ${at}`, {
    facts: { token: name, expired_unix_ms: expiresUnixMs },
  });
}

function streamDenied(token: string, anyOf: readonly StreamPermission[], stream: string): LogboomError {
  const right = anyOf.join(' or ');
  const shown = stream.slice(0, shownNameMax);
  return new LogboomError('PERMISSION_DENIED', `token ${token} does not have the ${right} right on stream ${shown}`, {
    facts: { token, right, stream: shown },
  });
}

function groupDenied(token: string, group: string): LogboomError {
  const shown = group.slice(0, shownNameMax);
  return new LogboomError('PERMISSION_DENIED', `token ${token} does not have the group ${shown} in its agentGroups`, {
    facts: { token, right: 'agentGroups', group: shown },
  });
}

function clusterDenied(token: string, anyOf: readonly ClusterPermission[]): LogboomError {
  const right = anyOf.join(' or ');
  return new LogboomError('PERMISSION_DENIED', `token ${token} does not have the ${right} right on the cluster`, {
    facts: { token, right, cluster: 1 },
  });
}
