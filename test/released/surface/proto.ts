/** Services, methods, fields and enum values of the files in proto/. */
import { readdirSync } from 'node:fs';
import { createRequire } from 'node:module';
import path from 'node:path';
import type * as Protobuf from 'protobufjs';
import type { Build } from '../support/build.js';

// The parser that the server's own loader uses. The loader's descriptors lose `optional` and `oneof`.
const loader = createRequire(import.meta.url).resolve('@grpc/proto-loader');
const protobuf = createRequire(loader)('protobufjs') as typeof Protobuf;

export function protoFacts(build: Build): string[] {
  const directory = build.path('proto');
  const files = readdirSync(directory, { recursive: true, encoding: 'utf8' }).filter((file) => file.endsWith('.proto'));
  const root = new protobuf.Root();
  root.resolvePath = (_importer, file) => path.join(directory, file);
  root.loadSync(files, { keepCase: true }).resolveAll();
  return factsOf(root.lookup('logboom')!);
}

function factsOf(node: Protobuf.ReflectionObject): string[] {
  const name = nameOf(node);
  const facts: string[] = [];
  if (node instanceof protobuf.Enum) {
    for (const [value, number] of Object.entries(node.values)) facts.push(`proto enum ${name}.${value} = ${number}`);
  }
  if (node instanceof protobuf.Type) facts.push(`proto message ${name}`, ...node.fieldsArray.map(fieldFact));
  if (node instanceof protobuf.Service) facts.push(...node.methodsArray.map(methodFact));
  if (node instanceof protobuf.Namespace) facts.push(...node.nestedArray.flatMap(factsOf));
  return facts;
}

const nameOf = (node: Protobuf.ReflectionObject): string => node.fullName.slice(1);

function fieldFact(field: Protobuf.Field): string {
  const type = field.resolvedType ? nameOf(field.resolvedType) : field.type;
  return `proto field ${nameOf(field)} = ${field.id}: ${labelOf(field)}${type}`;
}

function labelOf(field: Protobuf.Field): string {
  if (field instanceof protobuf.MapField) return `map from ${field.keyType} to `;
  if (field.repeated) return 'repeated ';
  if (field.getOption('proto3_optional')) return 'optional ';
  return field.partOf ? `oneof ${field.partOf.name} ` : '';
}

function methodFact(method: Protobuf.Method): string {
  const request = `${method.requestStream ? 'stream ' : ''}${nameOf(method.resolvedRequestType!)}`;
  const response = `${method.responseStream ? 'stream ' : ''}${nameOf(method.resolvedResponseType!)}`;
  return `proto rpc ${nameOf(method)}(${request}): ${response}`;
}
