/** Stores tokens, roles, users and sign-ins in `@access`, and keeps the authenticator supplied. See docs/operate/security.md. */
import { setMaxListeners } from 'node:events';
import { LogboomError } from '../../lib/base/errors.js';
import { fourthFeatureLevel, requireFeatureLevel } from '../../lib/base/feature-level.js';
import type { NodeId } from '../../lib/base/ids.js';
import { sleep } from '../../lib/base/ports/clock.js';
import { systemStreams } from '../../lib/base/shards.js';
import type * as messages from '../../lib/proto/generated/logboom/v1/access.js';
import { shuttingDown, TableMirror } from '../../server/api/index.js';
import type {
  AuditEvent,
  CallContext,
  FetchFindings,
  NodeService,
  NodeServiceParts,
  ServiceMethods,
} from '../../server/api/index.js';
import { TokenAuthenticator, type Authenticator } from '../../server/auth/authenticator.js';
import { clusterTokenPrefix, digestOf } from '../../server/auth/token-table.js';
import * as administration from './administration.js';
import type { SignIns } from './common/sign-ins.js';
import { AccessView, byName, isCopied, type AccessValue, type Planned } from './common/table.js';
import { serveFileFindings } from './file-findings.js';
import { MirroredTokens } from './mirrored-tokens.js';
import { serveSignIns } from './stored-sign-ins.js';

export interface AccessServiceParts extends NodeServiceParts {
  readonly authenticator: Authenticator;
  readonly nodeId: NodeId;
}

/** Changes are announced, so a poll only confirms the copy, or makes up for a lost announcement. */
const pollMs = 2000;
/** A cluster that has never stored anything polls rarely, so that its partition can quiesce. */
const unusedPollMs = 15_000;
const absenceMsMax = 4000;
/** The clock of another node may run slower by this factor. */
const driftMargin = 1.1;

export class AccessService implements NodeService<'AccessService'> {
  readonly signIns: SignIns;
  readonly findings: FetchFindings;
  readonly #parts: AccessServiceParts;
  /** The authenticator is undefined while tokens are off. */
  readonly #authenticator: TokenAuthenticator | undefined;
  readonly #mirror: TableMirror<AccessValue>;
  readonly #absenceMs: number;
  readonly #stopping = new AbortController();

  readonly methods: ServiceMethods<'AccessService'> = {
    createToken: (request, context) => this.#createToken(request, context),
    revokeToken: ({ name }, context) =>
      this.#change(context, (view) => administration.planRevokeToken(view, this.#requireTokens().fileTokens, name)),
    setRole: ({ role }, context) => this.#change(context, (view) => administration.planSetRole(view, role)),
    deleteRole: ({ name }, context) => this.#change(context, (view) => administration.planDeleteRole(view, name)),
    signOutUser: ({ name }, context) => this.#change(context, (view) => administration.planSignOut(view, name)),
    removeUser: ({ name }, context) => this.#change(context, (view) => administration.planRemoveUser(view, name)),
    listTokens: async (_, context) => {
      const stored = (await this.#read(context)).all('token').map((token) => ({ ...token, source: 'cluster' }));
      const ofFile = [...(this.#authenticator?.fileTokens.entries ?? [])].map((token) => ({
        ...token,
        source: 'file',
      }));
      // The message has no field for the digest.
      return { tokens: [...stored, ...ofFile].sort(byName).map((token) => ({ ...token, rights: token })) };
    },
    listRoles: async (_, context) => {
      const roles = (await this.#read(context)).all('role').sort(byName);
      return { roles: roles.map(({ name, groups, ...rights }) => ({ name, groups, rights })) };
    },
    listUsers: async (_, context) => ({ users: administration.listUsers(await this.#read(context), this.#nowMs) }),
    whoAmI: (_, { caller: { name = '', entry } }) => {
      const view = new AccessView(this.#mirror);
      const roles = view.roleNamesOf(view.get('user', name));
      return Promise.resolve({ name, roles, rights: entry, expiresUnixMs: entry?.expiresUnixMs });
    },
  };

  constructor(parts: AccessServiceParts) {
    const { authenticator, cluster, nodeId } = parts;
    const { cutOffMs } = parts.configuration.security;
    const absenceMs = Math.min(absenceMsMax, cutOffMs);
    const isSupported = (): boolean => this.#isSupported;
    const supply = (): void =>
      this.#authenticator?.follow(new MirroredTokens({ mirror: this.#mirror, isSupported, cutOffMs, absenceMs }));
    this.#parts = parts;
    // Every waiting change listens to this signal.
    setMaxListeners(0, this.#stopping.signal);
    this.#absenceMs = absenceMs;
    this.#authenticator = authenticator instanceof TokenAuthenticator ? authenticator : undefined;
    this.#mirror = new TableMirror({
      name: systemStreams.access,
      tableParts: parts.services.tableParts,
      cluster,
      nodeId,
      pollMs: () => Math.min(cutOffMs / 4, this.#mirror.epoch === 0 ? unusedPollMs : pollMs),
      isCopied,
      onChange: supply,
    });
    supply();
    this.signIns = serveSignIns(parts, this.#mirror);
    this.findings = serveFileFindings(parts, this.#authenticator, () => new AccessView(this.#mirror));
  }

  run(): void {
    if (this.#authenticator !== undefined) this.#mirror.run();
  }

  stop(): Promise<void> {
    this.#stopping.abort(shuttingDown());
    return this.#mirror.stop();
  }

  async #createToken(
    request: messages.CreateTokenRequest,
    context: CallContext,
  ): Promise<messages.CreateTokenResponse> {
    const { makeToken, fileTokens } = this.#requireTokens();
    const token = makeToken(clusterTokenPrefix);
    const sha256 = digestOf(token).toString('hex');
    const origin = { sha256, createdBy: context.caller.name ?? '', createdUnixMs: this.#nowMs };
    const { change, storedMs } = await this.#change(context, (view) =>
      administration.planCreateToken(view, fileTokens, request, origin),
    );
    // After this wait, a copy that lacks the token is too old to call it invalid.
    const { clock } = this.#parts.environment;
    const leftMs = storedMs + this.#absenceMs * driftMargin - clock.monotonicMs();
    if (change.unconfirmedNodes.length > 0 && leftMs > 0) await sleep(clock, leftMs, context.signal);
    return { token, change };
  }

  async #change(
    context: CallContext,
    plan: (view: AccessView) => Planned<AuditEvent>,
  ): Promise<{ readonly change: messages.AccessChange; readonly storedMs: number }> {
    const { environment, configuration, cluster, services } = this.#parts;
    this.#requireTokens();
    requireFeatureLevel('a token or role in the cluster', fourthFeatureLevel, cluster.featureLevel());
    let proposed: AuditEvent | undefined;
    // The caller's signal does not end the wait, or a caller could escape the audit by hanging up.
    const event = await this.#mirror.table
      .change(this.#stopping.signal, (state) => {
        proposed = undefined;
        context.signal.throwIfAborted();
        const planned = plan(new AccessView(state));
        proposed = planned.result;
        return planned;
      })
      .catch(async (error: unknown) => {
        if (proposed !== undefined) await services.audit.record({ ...proposed, outcome: 'unknown' }, context);
        throw error;
      });
    const storedMs = environment.clock.monotonicMs();
    const untilUnixMs = this.#nowMs + configuration.security.cutOffMs;
    const [unconfirmedNodes] = await Promise.all([
      this.#mirror.spread(),
      services.audit.record({ ...event, outcome: 'done' }, context),
    ]);
    return { change: { unconfirmedNodes, untilUnixMs: unconfirmedNodes.length === 0 ? 0 : untilUnixMs }, storedMs };
  }

  async #read({ signal }: CallContext): Promise<AccessView> {
    return new AccessView(this.#isSupported ? await this.#mirror.table.read(signal) : this.#mirror);
  }

  /** Without this check, anyone could store a token that becomes valid when tokens are switched on. */
  #requireTokens(): TokenAuthenticator {
    if (this.#authenticator !== undefined) return this.#authenticator;
    throw new LogboomError(
      'TOKENS_OFF',
      'the node asks nobody for a token: set security.tokensFile on every node first',
    );
  }

  get #isSupported(): boolean {
    return this.#parts.cluster.featureLevel() >= fourthFeatureLevel;
  }

  get #nowMs(): number {
    return Math.floor(this.#parts.environment.clock.wallMs());
  }
}
