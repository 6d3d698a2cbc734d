/** `/v1/exports`: the methods of ExportService, with the field names of proto/. */
import * as z from 'zod';
import type { Api } from '../../../server/api/for-protocols.js';
import type { Exchange, HttpRoute } from './server/exchange.js';
import { bodyOf, route, withApiNames } from './server/json-route.js';

const count = z.int().min(0).optional();

const newExport = z.strictObject({
  name: z.string(),
  topic: z.string(),
  location: z.string(),
  format: z.string().optional(),
  compression: z.string().optional(),
  filter: z.string().optional(),
  columns: z.array(z.string()).optional(),
  raw_csv: z.boolean().optional(),
  file_bytes: count,
  file_age_ms: count,
  partition_by: z.string().optional(),
  hold_bytes: count,
  from_newest: z.boolean().optional(),
  adopt: z.boolean().optional(),
});

const actions = { pause: 'PauseExport', resume: 'ResumeExport', flush: 'FlushExport' } as const;

const named = ({ params }: Exchange): { name: string | undefined } => ({ name: params['name'] });

export function exportRoutes(api: Api): HttpRoute[] {
  return [
    route('GET', '/v1/exports', ['topic'], async ({ context }, query) => [
      200,
      await api.call('ListExports', { topic: query.text('topic') }, context),
    ]),
    route('POST', '/v1/exports', [], async (exchange) => {
      const { fromNewest, adopt, ...definition } = withApiNames(await bodyOf(exchange, newExport));
      const request = { definition, fromNewest, adopt };
      return [201, (await api.call('CreateExport', request, exchange.context)).export];
    }),
    route('GET', '/v1/exports/:name', [], async (exchange) => {
      const { export: found, shards } = await api.call('DescribeExport', named(exchange), exchange.context);
      return [200, { ...found, shards }];
    }),
    route('DELETE', '/v1/exports/:name', [], async (exchange) => {
      await api.call('DeleteExport', named(exchange), exchange.context);
      return [204, undefined];
    }),
    ...Object.entries(actions).map(([action, method]) =>
      route('POST', `/v1/exports/:name/${action}`, [], async (exchange) => [
        200,
        (await api.call(method, named(exchange), exchange.context)).export,
      ]),
    ),
  ];
}
