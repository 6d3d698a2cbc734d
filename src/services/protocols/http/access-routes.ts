/** The methods of AccessService and OwnerService, with the field names of proto/. */
import * as z from 'zod';
import type { Api } from '../../../server/api/for-protocols.js';
import type { HttpRoute } from './server/exchange.js';
import { bodyOf, route, withApiNames } from './server/json-route.js';

const bodyBytesMax = 64 * 1024;

const texts = z.array(z.string());
const count = z.int().nonnegative().optional();

const rights = z.strictObject({
  grants: z.array(z.strictObject({ streams: texts, rights: texts })).optional(),
  cluster: texts.optional(),
  agent_groups: texts.optional(),
  rate_limit: count,
  concurrent_queries: z.uint32().optional(),
});

const token = z.strictObject({ name: z.string(), rights, expires_unix_ms: count }).transform(withApiNames);
const role = z.strictObject({ name: z.string(), groups: texts, rights }).transform(withApiNames);

/** A name may have slashes, so it is a parameter and not a part of the path. */
export function accessRoutes(api: Api): HttpRoute[] {
  const get = (path: string, method: 'ListTokens' | 'ListRoles' | 'ListUsers' | 'WhoAmI'): HttpRoute =>
    route('GET', path, [], async ({ context }) => [200, await api.call(method, {}, context)]);
  const remove = (path: string, method: 'RevokeToken' | 'DeleteRole' | 'RemoveUser' | 'SignOutUser'): HttpRoute =>
    route('DELETE', path, ['name'], async ({ context }, query) => [
      200,
      await api.call(method, { name: query.text('name') }, context),
    ]);
  return [
    get('/v1/whoami', 'WhoAmI'),
    get('/v1/tokens', 'ListTokens'),
    get('/v1/roles', 'ListRoles'),
    get('/v1/users', 'ListUsers'),
    route('POST', '/v1/tokens', [], async (exchange) => [
      200,
      await api.call('CreateToken', await bodyOf(exchange, token, bodyBytesMax), exchange.context),
    ]),
    route('POST', '/v1/roles', [], async (exchange) => [
      200,
      await api.call('SetRole', { role: await bodyOf(exchange, role, bodyBytesMax) }, exchange.context),
    ]),
    remove('/v1/tokens', 'RevokeToken'),
    remove('/v1/roles', 'DeleteRole'),
    remove('/v1/users', 'RemoveUser'),
    remove('/v1/users/sign-ins', 'SignOutUser'),
  ];
}

const text = z.string().optional();
const change = z.strictObject({ owner: z.string(), new_owner: text, kind: text, name: text });

/** `/v1/owned`: the methods of OwnerService, with the field names of proto/. */
export function ownerRoutes(api: Api): HttpRoute[] {
  return [
    route('GET', '/v1/owned', [], async ({ context }) => [200, await api.call('ListOwned', {}, context)]),
    route('POST', '/v1/owned', [], async (exchange) => {
      const request = withApiNames(await bodyOf(exchange, change));
      return [200, await api.call('ChangeOwner', request, exchange.context)];
    }),
  ];
}
