/** The plans of sign-ins and roles, and what an authenticator makes of their results. */
import { expect, test } from 'vitest';
import { noLogger } from '../../../src/lib/base/ports/logger.js';
import { noMetrics } from '../../../src/lib/base/ports/metrics.js';
import { AccessRole, CreateTokenRequest } from '../../../src/lib/proto/generated/logboom/v1/access.js';
import { TokenAuthenticator } from '../../../src/server/auth/authenticator.js';
import { digestOf, TokenTable } from '../../../src/server/auth/token-table.js';
import * as administration from '../../../src/services/access/administration.js';
import type { Identity } from '../../../src/services/access/common/sign-ins.js';
import { AccessView, type AccessValue, type Planned } from '../../../src/services/access/common/table.js';
import { MirroredTokens } from '../../../src/services/access/mirrored-tokens.js';
import { findSignIn, planBegin, planEnd, planRenew } from '../../../src/services/access/sign-in-plans.js';

const dayMs = 86_400_000;
const name = 'user=ops@example.com';
const tokenOf = (secret: string, expiresUnixMs: number) => ({
  sha256: digestOf(secret).toString('hex'),
  expiresUnixMs,
});
const reading = (...streams: string[]) => ({ grants: [{ streams, rights: ['read' as const] }], cluster: [] });

function setUp() {
  const state = { entries: new Map<string, AccessValue>(), epoch: 1, ageMs: 0, nowMs: 0, refresh: async () => true };
  const clock = { wallMs: () => state.nowMs, monotonicMs: () => 0, setTimer: () => ({ cancel: () => {} }) };
  const authenticator = new TokenAuthenticator({ clock, logger: noLogger, metrics: noMetrics }, new TokenTable([]));
  const apply = <Request, Result>(
    plan: (view: AccessView, request: Request, nowMs: number) => Planned<Result>,
    request: Request,
  ): Result => {
    const { edits, result } = plan(new AccessView(state), request, state.nowMs);
    for (const [key, value] of edits) {
      if (value === undefined) state.entries.delete(key);
      else state.entries.set(key, value);
    }
    authenticator.follow(new MirroredTokens({ mirror: state, isSupported: () => true, cutOffMs: 60, absenceMs: 4 }));
    return result;
  };
  const setRole = (group: string, rights: object) =>
    apply(administration.planSetRole, AccessRole.fromPartial({ name: group, groups: [group], rights }));
  const begin = (id: string, more: Partial<Identity> = {}) => {
    const identity = { issuer: 'provider', subject: '1', name: 'ops@example.com', groups: ['web'], ...more };
    return apply(planBegin, {
      id,
      identity,
      state: '',
      endsUnixMs: state.nowMs + dayMs,
      token: tokenOf(id, state.nowMs + 1000),
    });
  };
  const reasonOf = (secret: string) => authenticator.refusalOf('Read', `Bearer ${secret}`)?.reason ?? 'OK';
  setRole('web', { ...reading('web'), concurrentQueries: 2, rateLimit: 5000 });
  return { state, authenticator, apply, setRole, begin, reasonOf };
}

test('a user has the current rights of all their roles, and nothing without one', () => {
  const { state, authenticator, apply, setRole, begin, reasonOf } = setUp();
  expect(begin('a', { groups: ['db'] })).toBeUndefined();
  expect([...state.entries.keys()]).toEqual(['role/web']);
  expect(begin('a', { groups: ['web', 'db'] })).toMatchObject({ name, roles: ['web'] });
  const endings: string[] = [];
  const caller = authenticator.enter('Tail', 'Bearer a', ({ reason }) => endings.push(reason));
  expect(caller.mayOn('db', ['read'])).toBe(false);
  setRole('db', { ...reading('db'), concurrentQueries: 5 });
  caller.require({ on: 'stream', anyOf: ['read'] }, 'db');
  expect([caller.concurrentQueries, caller.rateLimit]).toEqual([5, undefined]);
  apply(administration.planDeleteRole, 'db');
  expect([endings, reasonOf('a')]).toEqual([['PERMISSION_DENIED'], 'OK']);
  apply(administration.planDeleteRole, 'web');
  expect(reasonOf('a')).toBe('TOKEN_INVALID');
  setRole('new', reading('web'));
  apply(planRenew, { id: 'a', version: 1, state: 'leased' });
  expect(apply(planRenew, { id: 'a', version: 2, state: '', groups: ['new'] })?.roles).toEqual(['new']);
});

test('a renewal needs the current version, and outlasts neither the sign-in nor its groups', () => {
  const { state, apply, begin, reasonOf } = setUp();
  begin('a');
  const renewal = { id: 'a', version: 1, state: 'next', token: tokenOf('b', 2 * dayMs) };
  expect(apply(planRenew, renewal)).toMatchObject({ version: 2, state: 'next' });
  expect(apply(planRenew, { ...renewal, token: tokenOf('c', dayMs) })).toBeUndefined();
  expect(['a', 'b', 'c'].map(reasonOf)).toEqual(['OK', 'OK', 'TOKEN_INVALID']);
  state.nowMs = dayMs;
  expect([reasonOf('b'), apply(planRenew, { ...renewal, version: 2 })]).toEqual(['TOKEN_EXPIRED', undefined]);
  begin('d');
  begin('e');
  expect(apply(planRenew, { id: 'd', version: 1, state: '', groups: [] })).toBeUndefined();
  expect([...state.entries.keys()]).toEqual(['role/web', `user/${name}`]);
});

test('rules outlast a sign-out, but not a removal or a long absence, and a namesake inherits nothing', () => {
  const { state, authenticator, apply, begin, reasonOf } = setUp();
  const mayRead = () => authenticator.readRightsOf(name)?.('web');
  begin('a');
  apply(administration.planSignOut, 'ops@example.com');
  expect([reasonOf('a'), mayRead()]).toEqual(['TOKEN_INVALID', true]);
  state.nowMs = 90 * dayMs;
  expect(mayRead()).toBeUndefined();
  expect([begin('b', { name: 'renamed' })?.name, mayRead()]).toEqual([name, true]);
  apply(administration.planRemoveUser, name);
  begin('c', { issuer: 'other' });
  expect([reasonOf('b'), mayRead()]).toEqual(['TOKEN_INVALID', undefined]);
  expect(administration.listUsers(new AccessView(state), state.nowMs)).toMatchObject([
    { name: `${name}:2`, signIns: 1 },
  ]);
  state.ageMs = 60;
  expect(mayRead).toThrow('cannot check');
});

test('a sign-in ends by request, by twenty newer ones, and by a restore', () => {
  const { state, apply, begin, reasonOf } = setUp();
  for (; state.nowMs <= 20; state.nowMs++) begin(`s${state.nowMs}`);
  apply(planEnd, 's2');
  expect(['s0', 's1', 's2'].map(reasonOf)).toEqual(['TOKEN_INVALID', 'OK', 'TOKEN_INVALID']);
  state.epoch = 2;
  apply(planEnd, 'unknown');
  expect([reasonOf('s1'), findSignIn(new AccessView(state), 's1', 0)]).toEqual(['TOKEN_INVALID', undefined]);
});

test('a member of thousands of groups can sign in', () => {
  const groups = [...Array.from({ length: 5000 }, (_, index) => `group-${index}`), 'web'];
  expect(setUp().begin('a', { groups })?.roles).toEqual(['web']);
});

test('roles are limited, but can still be replaced', () => {
  const { setRole } = setUp();
  for (let index = 1; index < 200; index++) setRole(`r${index}`, reading('web'));
  expect(() => setRole('more', reading('web'))).toThrow('has 200 roles');
  expect(setRole('r1', reading('db')).action).toBe('set-role');
});

test('the rules of a name that the file and the cluster share read only what both tokens may', () => {
  const { authenticator, apply } = setUp();
  const origin = { sha256: tokenOf('a', 0).sha256, createdBy: '', createdUnixMs: 0 };
  const request = CreateTokenRequest.fromPartial({ name: 'ci', rights: reading('a', 'b') });
  apply((view) => administration.planCreateToken(view, authenticator.fileTokens, request, origin), undefined);
  authenticator.replace(new TokenTable([{ name: 'ci', ...tokenOf('b', dayMs), ...reading('b', 'c') }]));
  expect(['a', 'b', 'c'].filter(authenticator.readRightsOf('ci')!)).toEqual(['b']);
});
