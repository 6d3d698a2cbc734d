/** Decides how sign-ins change `@access`. `SignIns` describes the results. */
import { LogboomError } from '../../lib/base/errors.js';
import type { AccessToken, Identity, NewSignIn, Renewal, SignIn } from './common/sign-ins.js';
import { drop, dropSignIn, put, requireSize, userPrefix } from './common/table.js';
import type { AccessEdit, AccessView, Planned, StoredSignIn, StoredUser } from './common/table.js';

/** A further sign-in of a user, or a further token of a sign-in, replaces the oldest. */
const signInsOfUserMax = 20;
const tokensOfSignInMax = 4;
/** Both fit into one change, whatever limits.batchBytes is. */
const stateBytesMax = 20 * 1024;
const userBytesMax = 20 * 1024;
const groupCharactersEnough = 4096;
/** A user is forgotten after this time without a sign-in, and their name becomes free. */
const forgetAfterMs = 2 * 365 * 86_400_000;
/** A change adds at most one entry of a kind, and drops up to this many that have expired. */
const sweptMax = 20;

export function findSignIn(view: AccessView, id: string, nowMs: number): SignIn | undefined {
  const signIn = view.get('sign-in', id);
  const renewal = view.get('renewal', id);
  const user = signIn && view.isLive(signIn, nowMs) ? view.get('user', signIn.user) : undefined;
  return signIn && user && renewal && { ...describe(view, signIn, user), ...renewal };
}

/**
 * The result is undefined if the person has no role.
 *
 * @param sweepMs the time by which ended sign-ins and absent users are deleted
 */
export function planBegin(
  view: AccessView,
  request: NewSignIn,
  nowMs: number,
  sweepMs: number = nowMs,
): Planned<SignIn | undefined> {
  const { id, identity, state, endsUnixMs, token } = request;
  const { issuer, subject } = identity;
  const groups = keptGroups(view, identity.groups);
  const users = view.all('user');
  const known = users.find((user) => user.issuer === issuer && user.subject === subject);
  const user = { name: known?.name ?? freeName(identity, users), issuer, subject, groups, seenUnixMs: nowMs };
  requireSizes(user, state);
  if (view.rolesOf(groups).length === 0)
    return { edits: new Map(known === undefined || known.isRemoved ? [] : signOut(view, user)), result: undefined };
  if (view.get('sign-in', id) !== undefined)
    throw new LogboomError('INVALID_ARGUMENT', 'the sign-in has begun already');
  const newestFirst = signInsOf(view, user).sort((one, other) => other.endsUnixMs - one.endsUnixMs);
  const edits = [...sweep(view, sweepMs), ...newestFirst.slice(signInsOfUserMax - 1).flatMap(dropSignIn)];
  view.requireRoom('sign-in', edits);
  if (known === undefined) view.requireRoom('user', edits);
  const signIn = withToken({ id, user: user.name, epoch: view.epoch, endsUnixMs, tokens: [] }, token, nowMs);
  const renewal = { version: 1, state };
  edits.push(put('user', user.name, user), put('sign-in', id, signIn), put('renewal', id, renewal));
  return { edits: new Map(edits), result: { ...describe(view, signIn, user), ...renewal } };
}

export function planRenew(view: AccessView, request: Renewal, nowMs: number): Planned<SignIn | undefined> {
  const { id, version, state, groups, token } = request;
  const signIn = findSignIn(view, id, nowMs)?.version === version ? view.get('sign-in', id) : undefined;
  const known = signIn && view.get('user', signIn.user);
  if (signIn === undefined || known === undefined) return { edits: new Map(), result: undefined };
  const user = groups === undefined ? known : { ...known, groups: keptGroups(view, groups), seenUnixMs: nowMs };
  requireSizes(user, state);
  // A change of the state alone comes before the provider is asked, which may name a group that has a role.
  if ((groups ?? token) !== undefined && view.rolesOf(user.groups).length === 0)
    return { edits: new Map(signOut(view, user)), result: undefined };
  const renewal = { version: version + 1, state };
  const edits = [put('renewal', id, renewal)];
  if (groups !== undefined) edits.push(put('user', user.name, user));
  if (token !== undefined) edits.push(put('sign-in', id, withToken(signIn, token, nowMs)));
  return { edits: new Map(edits), result: { ...describe(view, signIn, user), ...renewal } };
}

export function planEnd(view: AccessView, id: string): Planned<undefined> {
  const signIn = view.get('sign-in', id);
  return { edits: new Map(signIn && dropSignIn(signIn)), result: undefined };
}

/** Stores the user as given, and ends their sign-ins. */
export const signOut = (view: AccessView, user: StoredUser): AccessEdit[] => [
  put('user', user.name, user),
  ...signInsOf(view, user).flatMap(dropSignIn),
];

const signInsOf = (view: AccessView, { name }: StoredUser): StoredSignIn[] =>
  view.all('sign-in').filter(({ user }) => user === name);

function describe(
  view: AccessView,
  { id, endsUnixMs }: StoredSignIn,
  user: StoredUser,
): Omit<SignIn, 'version' | 'state'> {
  const { name, issuer, subject } = user;
  return { id, name, issuer, subject, roles: view.roleNamesOf(user), endsUnixMs };
}

/** A long list keeps only the groups that have a role now. A role for another of them applies from the next renewal. */
function keptGroups(view: AccessView, groups: readonly string[]): readonly string[] {
  if (JSON.stringify(groups).length <= groupCharactersEnough) return groups;
  const used = new Set(view.all('role').flatMap((role) => role.groups));
  return groups.filter((group) => used.has(group));
}

function requireSizes(user: StoredUser, state: string): void {
  requireSize('the user with their groups', user, userBytesMax);
  requireSize('the state of the sign-in', state, stateBytesMax);
}

function withToken(signIn: StoredSignIn, token: AccessToken, nowMs: number): StoredSignIn {
  const kept = signIn.tokens.filter(({ sha256, expiresUnixMs }) => sha256 !== token.sha256 && expiresUnixMs > nowMs);
  const added = { sha256: token.sha256, expiresUnixMs: Math.floor(Math.min(token.expiresUnixMs, signIn.endsUnixMs)) };
  return { ...signIn, tokens: [...kept, added].slice(-tokensOfSignInMax) };
}

/** People can often choose their name at the provider, so a second one with the same name gets a number. */
function freeName({ name, subject }: Identity, users: readonly StoredUser[]): string {
  const plain = (name || subject)
    .normalize('NFKC')
    .slice(0, 100)
    .replaceAll(/[^\p{L}\p{M}\p{Nd}._\-+@]/gu, '_');
  const taken = new Set(users.map((user) => user.name.toLowerCase()));
  for (let number = 1; ; number++) {
    const candidate = `${userPrefix}${plain}${number === 1 ? '' : `:${number}`}`;
    if (!taken.has(candidate.toLowerCase())) return candidate;
  }
}

function sweep(view: AccessView, nowMs: number): AccessEdit[] {
  const signIns = view.all('sign-in').filter((signIn) => !view.isLive(signIn, nowMs));
  const users = view.all('user').filter(({ seenUnixMs }) => seenUnixMs + forgetAfterMs <= nowMs);
  return [
    ...signIns.slice(0, sweptMax).flatMap(dropSignIn),
    ...users.slice(0, sweptMax).map(({ name }) => drop('user', name)),
  ];
}
