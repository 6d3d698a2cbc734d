/** Gives the authenticator the tokens and sign-ins in this node's copy of `@access`. */
import type { TableMirror } from '../../server/api/index.js';
import type { ClusterTokens } from '../../server/auth/authenticator.js';
import { TokenTable } from '../../server/auth/token-table.js';
import type { Rights, TokenEntry } from '../../server/auth/tokens-file.js';
import { AccessView, userPrefix, type AccessValue } from './common/table.js';

/** A user's rules stop this long after the provider last confirmed their groups. */
const unseenMsMax = 90 * 86_400_000;

export interface MirroredTokensParts {
  readonly mirror: Pick<TableMirror<AccessValue>, 'entries' | 'epoch' | 'ageMs' | 'refresh'>;
  /** Whether the cluster's feature level lets it store tokens. */
  readonly isSupported: () => boolean;
  readonly cutOffMs: number;
  /** Only a younger copy proves that a token does not exist. */
  readonly absenceMs: number;
}

/** An instance serves until the copy changes. */
export class MirroredTokens implements ClusterTokens {
  readonly #parts: MirroredTokensParts;
  readonly #view: AccessView;
  /** The entries of sign-ins have no rights here: those are worked out for the users who call. */
  readonly #table: TokenTable;
  readonly #users = new Map<string, ReturnType<ClusterTokens['named']>>();

  constructor(parts: MirroredTokensParts) {
    const view = new AccessView(parts.mirror);
    const ofSignIns = view
      .all('sign-in')
      .filter(({ epoch }) => epoch === view.epoch)
      .flatMap(({ user, tokens }) => tokens.map((token) => ({ ...token, name: user, grants: [], cluster: [] })));
    this.#parts = parts;
    this.#view = view;
    this.#table = new TokenTable([...view.all('token'), ...ofSignIns]);
  }

  get isStale(): boolean {
    const { mirror, cutOffMs, isSupported } = this.#parts;
    return mirror.ageMs >= cutOffMs && (mirror.epoch !== 0 || isSupported());
  }

  findDigest(digest: Buffer): TokenEntry | undefined {
    const entry = this.#table.findDigest(digest);
    if (!entry?.name.startsWith(userPrefix)) return entry;
    const rights = this.named(entry.name);
    return rights && { ...entry, ...rights, expiresUnixMs: entry.expiresUnixMs };
  }

  named(name: string): ReturnType<ClusterTokens['named']> {
    const user = this.#view.get('user', name);
    if (user === undefined) return this.#view.get('token', name);
    if (!this.#users.has(name)) {
      const roles = this.#view.rolesOf(user.groups);
      const expiresUnixMs = user.seenUnixMs + unseenMsMax;
      this.#users.set(name, roles.length === 0 ? undefined : { ...unionOf(roles), expiresUnixMs });
    }
    return this.#users.get(name);
  }

  confirmAbsence(): boolean {
    const { mirror, absenceMs, isSupported } = this.#parts;
    if (mirror.ageMs < absenceMs) return true;
    if (isSupported()) void mirror.refresh();
    return false;
  }
}

/** A further role never takes anything away, so the most generous limit applies. */
function unionOf(roles: readonly Rights[]): Rights {
  const limitOf = (field: 'rateLimit' | 'concurrentQueries'): number | undefined => {
    const highest = Math.max(...roles.map((role) => role[field] ?? Infinity));
    return highest === Infinity ? undefined : highest;
  };
  return {
    grants: roles.flatMap(({ grants }) => grants),
    cluster: [...new Set(roles.flatMap(({ cluster }) => cluster))],
    agentGroups: roles.flatMap(({ agentGroups = [] }) => agentGroups),
    rateLimit: limitOf('rateLimit'),
    concurrentQueries: limitOf('concurrentQueries'),
  };
}
