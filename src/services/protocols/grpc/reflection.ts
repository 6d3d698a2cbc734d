/**
 * Server reflection, from descriptors that a protobuf compiler made. Those that protobufjs derives from the proto files at run
 * time name map entries wrongly, among other things, and strict clients refuse the whole file for it.
 */
import { readFileSync } from 'node:fs';
import type { Server } from '@grpc/grpc-js';
import type { PackageDefinition } from '@grpc/proto-loader';
import { ReflectionService } from '@grpc/reflection';
import { ProtobufReader } from '../../../lib/base/protobuf.js';

/** A google.protobuf.FileDescriptorSet, written by `npm run generate`. The same from src/ and dist/. */
const descriptorSet = readFileSync(new URL('../../../../proto/descriptors.binpb', import.meta.url));

export function addReflection(server: Server): void {
  const fileDescriptorProtos: Uint8Array[] = [];
  for (const reader = new ProtobufReader(descriptorSet); reader.next();) fileDescriptorProtos.push(reader.bytes());
  // The service reads nothing else of a package definition.
  const definition = { files: { fileDescriptorProtos } } as unknown as PackageDefinition;
  new ReflectionService(definition).addToServer(server);
}
