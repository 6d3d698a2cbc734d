/** The messages of proto/logboom/v1, as protobufjs describes them. */
import { readdirSync, readFileSync } from 'node:fs';
import protobuf from 'protobufjs';
import { assert } from '../../../lib/base/assert.js';
import { packageFile } from '../../../lib/platform/package-files.js';
import type { Method } from '../../../lib/proto/methods.js';

/** The files are read at the start, so that they match the running code, and parsed at the first call, to shorten the start. */
const texts = readdirSync(packageFile('proto/logboom/v1'))
  .filter((name) => /^\w+\.proto$/.test(name))
  .map((name) => readFileSync(packageFile(`proto/logboom/v1/${name}`), 'utf8'));

let parsed: protobuf.Root | undefined;

function parseFiles(): protobuf.Root {
  const root = new protobuf.Root();
  for (const text of texts) protobuf.parse(text, root);
  root.resolveAll();
  return root;
}

type MessageTypes = Record<'request' | 'response', protobuf.Type>;

const byPath = new Map<string, MessageTypes>();

/** The fields of both types have their names in camel case. */
export function messageTypesOf(method: Method<unknown, unknown>): MessageTypes {
  const known = byPath.get(method.path);
  if (known !== undefined) return known;
  parsed ??= parseFiles();
  const { resolvedRequestType: request, resolvedResponseType: response } =
    parsed.lookupService(method.service).methods[method.name] ?? {};
  assert(!!request && !!response, () => `the proto files have no method ${method.path}`);
  byPath.set(method.path, { request, response });
  return { request, response };
}
