/** Validates an administrator's requests, and decides how they change `@access`. */
import { LogboomError } from '../../lib/base/errors.js';
import type * as messages from '../../lib/proto/generated/logboom/v1/access.js';
import type { AuditEvent } from '../../server/api/index.js';
import type { TokenTable } from '../../server/auth/token-table.js';
import { entryProblems, type Rights } from '../../server/auth/tokens-file.js';
import { byName, drop, put, requireSize, userPrefix } from './common/table.js';
import type { AccessView, Planned, StoredToken, StoredUser } from './common/table.js';
import { signOut } from './sign-in-plans.js';

const entryBytesMax = 8 * 1024;
const lastUnixMs = Date.UTC(9999, 0);

export function planCreateToken(
  view: AccessView,
  file: TokenTable,
  request: messages.CreateTokenRequest,
  origin: Pick<StoredToken, 'sha256' | 'createdBy' | 'createdUnixMs'>,
): Planned<AuditEvent> {
  const { name } = request;
  const rights = validRights('token', request);
  const expiresUnixMs = request.expiresUnixMs || undefined;
  if (expiresUnixMs !== undefined && (expiresUnixMs <= origin.createdUnixMs || expiresUnixMs > lastUnixMs))
    throw new LogboomError('INVALID_ARGUMENT', 'the token must expire in the future, and before the year 9999');
  if ((file.named(name) ?? view.get('token', name)) !== undefined) {
    const message = `the ${file.named(name) ? 'tokens file' : 'cluster'} has a token ${name} already: choose another name`;
    throw new LogboomError('TOKEN_NAME_TAKEN', message, { facts: { token: name } });
  }
  view.requireRoom('token');
  const expires = expiresUnixMs === undefined ? null : new Date(expiresUnixMs).toISOString();
  return {
    edits: new Map([put('token', name, { name, ...rights, expiresUnixMs, ...origin })]),
    result: { action: 'create-token', of_token: name, ...audited(rights), expires },
  };
}

export function planRevokeToken(view: AccessView, file: TokenTable, name: string): Planned<AuditEvent> {
  if (view.get('token', name) === undefined)
    throw notFound('token', name, file.named(name) && ': it is in the tokens file, so remove it there on every node');
  return { edits: new Map([drop('token', name)]), result: { action: 'revoke-token', of_token: name } };
}

export function planSetRole(view: AccessView, role: messages.AccessRole | undefined): Planned<AuditEvent> {
  if (role === undefined || role.groups.length === 0 || role.groups.includes(''))
    throw new LogboomError('INVALID_ARGUMENT', 'a role needs at least one group, and no group may be empty');
  const { name, groups } = role;
  const rights = validRights('role', role);
  if (view.get('role', name) === undefined) view.requireRoom('role');
  return {
    edits: new Map([put('role', name, { name, groups, ...rights })]),
    result: { action: 'set-role', role: name, groups, ...audited(rights) },
  };
}

export function planDeleteRole(view: AccessView, name: string): Planned<AuditEvent> {
  if (view.get('role', name) === undefined) throw notFound('role', name);
  return { edits: new Map([drop('role', name)]), result: { action: 'delete-role', role: name } };
}

export function planSignOut(view: AccessView, name: string): Planned<AuditEvent> {
  const user = requireUser(view, name);
  return { edits: new Map(signOut(view, user)), result: { action: 'end-sign-ins', person: user.name } };
}

export function planRemoveUser(view: AccessView, name: string): Planned<AuditEvent> {
  const user = { ...requireUser(view, name), groups: [], isRemoved: true };
  return { edits: new Map(signOut(view, user)), result: { action: 'remove-person', person: user.name } };
}

export function listUsers(view: AccessView, nowMs: number): messages.UserInfo[] {
  const counts = new Map<string, number>();
  for (const signIn of view.all('sign-in'))
    if (view.isLive(signIn, nowMs)) counts.set(signIn.user, (counts.get(signIn.user) ?? 0) + 1);
  return view
    .all('user')
    .filter(({ isRemoved }) => !isRemoved)
    .sort(byName)
    .map((user) => ({ ...user, roles: view.roleNamesOf(user), signIns: counts.get(user.name) ?? 0 }));
}

function requireUser(view: AccessView, name: string): StoredUser {
  const user = view.get('user', name) ?? view.get('user', userPrefix + name);
  if (user === undefined || user.isRemoved) throw notFound('user', name);
  return user;
}

/** The name and the rights must pass the checks of the tokens file. */
function validRights(kind: 'token' | 'role', given: Pick<messages.AccessRole, 'name' | 'rights'>): Rights {
  requireSize(`the ${kind}`, given, entryBytesMax);
  const { grants = [], cluster = [], agentGroups = [], rateLimit, concurrentQueries } = given.rights ?? {};
  const rights: Rights = {
    grants: grants as Rights['grants'],
    cluster: cluster as Rights['cluster'],
    agentGroups: agentGroups.length === 0 ? undefined : agentGroups,
    rateLimit: rateLimit || undefined,
    concurrentQueries: concurrentQueries || undefined,
  };
  const problems = entryProblems({ ...rights, name: given.name, sha256: '0'.repeat(64), expiresUnixMs: undefined });
  if (grants.length + cluster.length + agentGroups.length === 0) problems.push('it would have no rights');
  if (problems.length > 0)
    throw new LogboomError('INVALID_ARGUMENT', `the ${kind}: ${problems.slice(0, 5).join('; ')}`);
  return rights;
}

function audited({ grants, cluster, agentGroups, rateLimit, concurrentQueries }: Rights): object {
  return { grants, cluster, agent_groups: agentGroups, rate_limit: rateLimit, concurrent_queries: concurrentQueries };
}

function notFound(kind: string, name: string, advice = ''): LogboomError {
  const shown = name.slice(0, 200);
  return new LogboomError('ACCESS_NOT_FOUND', `the cluster stores no ${kind} ${shown}${advice}`, {
    facts: { [kind]: shown },
  });
}
