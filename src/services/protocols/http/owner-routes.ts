/** `/v1/owned`: the methods of OwnerService, with the field names of proto/. */
import * as z from 'zod';
import type { Api } from '../../../server/api/for-protocols.js';
import type { HttpRoute } from './server/exchange.js';
import { bodyOf, route } from './server/json-route.js';
import { withApiNames } from './server/proto-names.js';

const text = z.string().optional();
const change = z.strictObject({ owner: z.string(), new_owner: text, kind: text, name: text });

export function ownerRoutes(api: Api): HttpRoute[] {
  return [
    route('GET', '/v1/owned', [], async ({ context }) => [200, await api.call('ListOwned', {}, context)]),
    route('POST', '/v1/owned', [], async (exchange) => {
      const request = withApiNames(await bodyOf(exchange, change));
      return [200, await api.call('ChangeOwner', request, exchange.context)];
    }),
  ];
}
