/** Agents and their central pipelines: the methods of AgentService, with the field names of proto/, and a preview of parsing. */
import * as z from 'zod';
import { LogboomError } from '../../../lib/base/errors.js';
import type { NewPipeline, PipelineChange, PipelineVersion } from '../../../lib/proto/generated/logboom/v1/agents.js';
import type { ListenerParts } from '../common/listener.js';
import type { Exchange, HttpRoute } from './server/exchange.js';
import { parsedBody, route, Verbatim } from './server/json-route.js';
import { UrlParameters } from './server/query.js';

const bodyBytesMax = 256 * 1024;

/** The rest of a pipeline is checked by ApplyPipelines, in a worker thread. */
const application = z.strictObject({
  pipelines: z.array(z.looseObject({ groups: z.array(z.string()) })),
  dry_run: z.boolean().optional(),
});

const named = ({ params }: Exchange): { name: string | undefined } => ({ name: params['name'] });

export function agentRoutes(parts: ListenerParts): HttpRoute[] {
  const { api } = parts;
  return [
    route('GET', '/v1/agents', ['group', 'page_token'], async ({ context }, query) => [
      200,
      await api.call('ListAgents', { group: query.text('group'), pageToken: query.text('page_token') }, context),
    ]),
    route('GET', '/v1/pipelines', ['group'], async ({ context }, query) => {
      const { pipelines } = await api.call('ListPipelines', { group: query.text('group') }, context);
      return [200, { pipelines: pipelines.map(versionJson) }];
    }),
    route('POST', '/v1/pipelines', [], async (exchange) => {
      const body = parsedBody(new TextDecoder().decode(await authorizedBody(parts, exchange)), application);
      const request = { pipelines: body.pipelines.map(newPipeline), dryRun: body.dry_run };
      const { changes } = await api.call('ApplyPipelines', request, exchange.context);
      return [200, { pipelines: changes.map(changeJson) }];
    }),
    route('GET', '/v1/pipelines/:name', [], async (exchange) => {
      const { versions } = await api.call('GetPipeline', named(exchange), exchange.context);
      return [200, { versions: versions.map(versionJson) }];
    }),
    route('DELETE', '/v1/pipelines/:name', [], async (exchange) => {
      await api.call('DeletePipeline', named(exchange), exchange.context);
      return [204, undefined];
    }),
    route('POST', '/v1/pipelines/:name/rollback', ['version'], async (exchange, query) => {
      const request = { ...named(exchange), version: query.count('version') };
      const { change } = await api.call('RollbackPipeline', request, exchange.context);
      return [200, change && changeJson(change)];
    }),
    {
      method: 'POST',
      path: '/v1/parse',
      async handle(exchange) {
        new UrlParameters(exchange.query, []);
        const body = new Uint8Array(await authorizedBody(parts, exchange));
        const task = { name: 'preview-parsing' };
        const content = await parts.queryWorkers.run<Uint8Array, string>(task, body, [body.buffer], exchange.signal);
        exchange.send(200, { type: 'application/json', content });
      },
    },
  ];
}

function authorizedBody({ authenticator }: ListenerParts, exchange: Exchange): Promise<Buffer> {
  const caller = authenticator.enter(`POST ${exchange.path}`, exchange.context.authorization, () => {});
  try {
    caller.require({ on: 'cluster', anyOf: ['pipelines'] }, '');
  } finally {
    caller.leave();
  }
  return exchange.readBody(bodyBytesMax);
}

function newPipeline({ groups, ...definition }: { groups: string[] }, index: number): NewPipeline {
  try {
    return { groups, definition: JSON.stringify(definition) };
  } catch {
    throw new LogboomError('INVALID_ARGUMENT', `pipelines.${index}: is nested too deeply`);
  }
}

function versionJson({ definition, ...version }: PipelineVersion): object {
  return { ...version, definition: definition === '' ? undefined : new Verbatim(JSON.parse(definition)) };
}

function changeJson({ pipeline, changed }: PipelineChange): object {
  return { ...(pipeline && versionJson(pipeline)), changed };
}
