/** The entries of `@access`. A key is `KIND/ID`. See docs/formats/system-streams.md. */
import { LogboomError } from '../../../lib/base/errors.js';
import type { TableEdits } from '../../../server/api/index.js';
import type { Rights, TokenEntry } from '../../../server/auth/tokens-file.js';
import type { AccessToken, Identity } from './sign-ins.js';

export interface StoredToken extends TokenEntry {
  readonly createdBy: string;
  readonly createdUnixMs: number;
}

export interface StoredRole extends Rights {
  readonly name: string;
  readonly groups: readonly string[];
}

export interface StoredUser extends Identity {
  readonly seenUnixMs: number;
  /** A removed user keeps their name, so that nobody else inherits their rules and dashboards. */
  readonly isRemoved?: boolean;
}

export interface StoredSignIn {
  readonly id: string;
  readonly user: string;
  /** The table's epoch. A restore changes it, and so cannot bring back a sign-in that was ended. */
  readonly epoch: number;
  readonly endsUnixMs: number;
  readonly tokens: readonly AccessToken[];
}

interface Kinds {
  readonly token: StoredToken;
  readonly role: StoredRole;
  readonly user: StoredUser;
  readonly 'sign-in': StoredSignIn;
  readonly renewal: { readonly version: number; readonly state: string };
}

type Kind = keyof Kinds;
export type AccessValue = Kinds[Kind];
export type AccessEdit = readonly [string, AccessValue | undefined];

export interface Planned<Result> {
  readonly edits: TableEdits<AccessValue>;
  readonly result: Result;
}

/** No token's name can have `=`. */
export const userPrefix = 'user=';

const countsMax = { token: 5000, role: 200, user: 10_000, 'sign-in': 5000 };

/** Authentication does not need the renewals, so they stay with the leader. */
export const isCopied = (key: string): boolean => !key.startsWith('renewal/');

export const put = <Of extends Kind>(kind: Of, id: string, value: Kinds[Of]): AccessEdit => [`${kind}/${id}`, value];
export const drop = (kind: Kind, id: string): AccessEdit => [`${kind}/${id}`, undefined];
export const dropSignIn = ({ id }: StoredSignIn): AccessEdit[] => [drop('sign-in', id), drop('renewal', id)];

/** Reads one state of the table. Make a new view after each change. */
export class AccessView {
  readonly epoch: number;
  readonly #entries: ReadonlyMap<string, AccessValue>;
  #roles: readonly StoredRole[] | undefined;

  constructor({ epoch, entries }: { readonly epoch: number; readonly entries: ReadonlyMap<string, AccessValue> }) {
    this.epoch = epoch;
    this.#entries = entries;
  }

  get<Of extends Kind>(kind: Of, id: string): Kinds[Of] | undefined {
    return this.#entries.get(`${kind}/${id}`) as Kinds[Of] | undefined;
  }

  all<Of extends Kind>(kind: Of): Kinds[Of][] {
    const prefix = `${kind}/`;
    const values: Kinds[Of][] = [];
    for (const [key, value] of this.#entries) if (key.startsWith(prefix)) values.push(value as Kinds[Of]);
    return values;
  }

  rolesOf(groups: readonly string[]): StoredRole[] {
    const own = new Set(groups);
    this.#roles ??= this.all('role').sort(byName);
    return this.#roles.filter((role) => role.groups.some((group) => own.has(group)));
  }

  roleNamesOf(user: Pick<Identity, 'groups'> | undefined): string[] {
    return this.rolesOf(user?.groups ?? []).map(({ name }) => name);
  }

  isLive({ epoch, endsUnixMs }: StoredSignIn, nowMs: number): boolean {
    return epoch === this.epoch && nowMs < endsUnixMs;
  }

  /** @throws LogboomError ACCESS_LIMIT_REACHED unless one more entry fits once `edits` have dropped theirs */
  requireRoom(kind: keyof typeof countsMax, edits: readonly AccessEdit[] = []): void {
    const max = countsMax[kind];
    if (this.all(kind).length < max || edits.some(([key, value]) => key.startsWith(`${kind}/`) && !value)) return;
    throw new LogboomError('ACCESS_LIMIT_REACHED', `the cluster has ${max} ${kind}s (a fixed limit)`, {
      facts: { max },
    });
  }
}

export const byName = (one: { readonly name: string }, other: { readonly name: string }): number =>
  one.name < other.name ? -1 : Number(one.name > other.name);

/** @throws LogboomError ACCESS_LIMIT_REACHED */
export function requireSize(what: string, value: unknown, max: number): void {
  const bytes = Buffer.byteLength(JSON.stringify(value));
  if (bytes <= max) return;
  const message = `${what} would take ${bytes} bytes, and may take ${max} (a fixed limit)`;
  throw new LogboomError('ACCESS_LIMIT_REACHED', message, { facts: { max } });
}
