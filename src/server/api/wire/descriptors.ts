/** The messages of proto/logboom/v1, as protobufjs describes them. */
import { readdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import protobuf from 'protobufjs';
import { assert } from '../../../lib/base/assert.js';
import { packageFile } from '../../../lib/platform/package-files.js';
import type { Method } from '../../../lib/proto/methods.js';

const folder = 'logboom/v1';
const files = readdirSync(packageFile(`proto/${folder}`)).filter((name) => /^\w+\.proto$/.test(name));

const root = new protobuf.Root();
root.resolvePath = (_importer, file) => fileURLToPath(packageFile(`proto/${file}`));
root.loadSync(files.map((name) => `${folder}/${name}`));

/** The fields of both types have their names in camel case. */
export function messageTypesOf(method: Method<unknown, unknown>): Record<'request' | 'response', protobuf.Type> {
  const { resolvedRequestType: request, resolvedResponseType: response } =
    root.lookupService(method.service).methods[method.name] ?? {};
  assert(!!request && !!response, () => `the proto files have no method ${method.path}`);
  return { request, response };
}
