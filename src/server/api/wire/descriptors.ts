/** The service definitions of proto/logboom/v1, which `@grpc/proto-loader` loads. */
import { readFileSync } from 'node:fs';
import { fromJSON, type MessageTypeDefinition, type MethodDefinition } from '@grpc/proto-loader';
import type { PackageDefinition, ServiceDefinition } from '@grpc/proto-loader';
import { assert } from '../../../lib/base/assert.js';
import { packageFile } from '../../../lib/platform/package-files.js';
import type { Method } from '../../../lib/proto/methods.js';

/** A google.protobuf.DescriptorProto, as proto-loader gives it. */
export interface MessageDescriptor {
  readonly name: string;
  readonly field: readonly FieldDescriptor[];
  /** The entries of the message's maps. The proto files nest no other message. */
  readonly nestedType: readonly MessageDescriptor[];
}

export interface FieldDescriptor {
  /** The name is in camel case. */
  readonly name: string;
  readonly number: number;
  readonly label: 'LABEL_OPTIONAL' | 'LABEL_REPEATED';
  readonly type: `TYPE_${string}`;
  readonly typeName: string;
}

export interface LoadedMethod {
  readonly definition: MethodDefinition<object, object>;
  readonly request: MessageDescriptor;
  /** Returns the message that is the type of a field of `parent`. */
  readonly messageOf: (parent: MessageDescriptor, field: FieldDescriptor) => MessageDescriptor;
}

/** A service, a message or an enum of proto/declarations.json. */
interface Declaration {
  readonly methods?: Record<string, { readonly requestType: string; readonly responseType: string }>;
  readonly fields?: Record<string, { readonly type: string }>;
}

type Declarations = Record<string, Declaration>;

/**
 * `npm run generate` writes this file, because the loader would read the proto files only when it parses them. The file is
 * read at the start, so that it matches the running code, and parsed at the first call, to shorten the start.
 */
const text = readFileSync(packageFile('proto/declarations.json'), 'utf8');

let declarations: Declarations | undefined;
const byService = new Map<string, PackageDefinition>();
const byPath = new Map<string, LoadedMethod>();

export function loadMethod({ service, name, path }: Method<unknown, unknown>): LoadedMethod {
  const known = byPath.get(path);
  if (known !== undefined) return known;
  const loaded = byService.get(service) ?? loadService(service);
  const definition = (loaded[service] as ServiceDefinition | undefined)?.[name];
  assert(definition !== undefined, () => `the proto files have no method ${path}`);
  const method: LoadedMethod = {
    definition,
    request: definition.requestType.type as MessageDescriptor,
    messageOf: ({ nestedType }, { typeName }) =>
      nestedType.find((entry) => entry.name === typeName) ??
      ((loaded[`logboom.v1.${unqualified(typeName)}`] as MessageTypeDefinition<object, object>)
        .type as MessageDescriptor),
  };
  byPath.set(path, method);
  return method;
}

/** The loader makes a descriptor of every message that it is given, and a call waits for that. So it gets one service at a time. */
function loadService(service: string): PackageDefinition {
  const all = (declarations ??= JSON.parse(text) as Declarations);
  const needed: Declarations = {};
  const add = (name: string): void => {
    const declaration = all[name];
    if (declaration === undefined || name in needed) return;
    needed[name] = declaration;
    for (const { type } of Object.values(declaration.fields ?? {})) add(type);
    for (const method of Object.values(declaration.methods ?? {}))
      [method.requestType, method.responseType].forEach(add);
  };
  add(unqualified(service));
  const loaded = fromJSON({ nested: { logboom: { nested: { v1: { nested: needed } } } } } as Parameters<
    typeof fromJSON
  >[0]);
  byService.set(service, loaded);
  return loaded;
}

const unqualified = (name: string): string => name.slice(name.lastIndexOf('.') + 1);
