/** Serves proto/openapi.yaml. */
import { readFile } from 'node:fs/promises';
import { parse } from 'yaml';
import { packageFile } from '../../../lib/platform/package-files.js';
import { jsonBody, type ResponseBody } from './server/errors.js';
import type { HttpRoute } from './server/exchange.js';

const file = packageFile('proto/openapi.yaml');

export function openApiRoute(): HttpRoute {
  let body: ResponseBody | undefined;
  return {
    method: 'GET',
    path: '/v1/openapi.json',
    isPublic: true,
    async handle(exchange) {
      body ??= jsonBody(parse(await readFile(file, 'utf8')));
      exchange.send(200, body);
    },
  };
}
