/** `/v1/views`: the methods of DashboardService, with the field names of proto/. */
import * as z from 'zod';
import type { Api } from '../../../server/api/for-protocols.js';
import { isSet } from './records/read-query.js';
import type { HttpRoute } from './server/exchange.js';
import { bodyOf, route, withApiNames } from './server/json-route.js';

/** The body is parsed on the thread that runs consensus. */
const bodyBytesMax = 256 * 1024;

const text = z.string().optional();
const texts = z.array(z.string()).optional();
const flag = z.boolean().optional();

const panel = z.strictObject({
  title: text,
  show: text,
  topic: text,
  query: text,
  where: texts,
  columns: texts,
  graph: text,
  oldest_first: flag,
  width: z.uint32().optional(),
  hidden: flag,
});

const view = z.strictObject({
  kind: z.string(),
  name: z.string(),
  description: text,
  from: text,
  to: text,
  locked: flag,
  panels: z.array(panel),
  version: text,
});

const apply = z.strictObject({ views: z.array(view), from_file: flag, force: flag, dry_run: flag });

/** A name may be `..` or have slashes, so it is a parameter and not a part of the path. */
export function viewRoutes(api: Api): HttpRoute[] {
  return [
    route('GET', '/v1/views', [], async ({ context }) => [200, await api.call('ListViews', {}, context)]),
    route('POST', '/v1/views', [], async (exchange) => {
      const request = withApiNames(await bodyOf(exchange, apply, bodyBytesMax));
      return [200, await api.call('ApplyViews', request, exchange.context)];
    }),
    route('GET', '/v1/view', ['kind', 'name', 'with_earlier'], async ({ context }, query) => {
      const request = { kind: query.text('kind'), name: query.text('name'), withEarlier: isSet(query, 'with_earlier') };
      const { status, earlier } = await api.call('GetView', request, context);
      return [200, { ...status, ...(request.withEarlier && { earlier }) }];
    }),
    route('DELETE', '/v1/view', ['kind', 'name', 'version'], async ({ context }, query) => {
      const request = { kind: query.text('kind'), name: query.text('name'), version: query.text('version') };
      await api.call('DeleteView', request, context);
      return [204, undefined];
    }),
  ];
}
