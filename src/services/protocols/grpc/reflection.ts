/**
 * Serves reflection from descriptors that a protobuf compiler made. Those that protobufjs derives from the proto files
 * at run time name map entries wrongly, among other things, and strict clients refuse the whole file for it.
 */
import { readFileSync } from 'node:fs';
import type { handleBidiStreamingCall, MethodDefinition, Server } from '@grpc/grpc-js';
import { ReflectionService } from '@grpc/reflection';
import { assert } from '../../../lib/base/assert.js';
import { ProtobufReader } from '../../../lib/base/protobuf.js';
import { packageFile } from '../../../lib/platform/package-files.js';

type Handler = handleBidiStreamingCall<unknown, unknown>;
type ReflectionMethod = MethodDefinition<unknown, unknown> & { readonly handle: Handler };

/** A google.protobuf.FileDescriptorSet, written by `npm run generate`. */
const descriptorSet = readFileSync(packageFile('proto/descriptors.binpb'));

const paths = ['v1', 'v1alpha'].map((version) => `/grpc.reflection.${version}.ServerReflection/ServerReflectionInfo`);

function loadMethods(): ReflectionMethod[] {
  const fileDescriptorProtos: Uint8Array[] = [];
  for (const reader = new ProtobufReader(descriptorSet); reader.next();) fileDescriptorProtos.push(reader.bytes());
  const methods: ReflectionMethod[] = [];
  // The service reads nothing else of a package definition.
  new ReflectionService({ files: { fileDescriptorProtos } } as never).addToServer({
    addService(service, handlers) {
      for (const [name, method] of Object.entries(service))
        methods.push({ ...method, handle: handlers[name] as Handler });
    },
  });
  return methods;
}

/** The service is made at its first call, because most nodes never get one and decoding the descriptors would delay each start. */
export function addReflection(server: Server): void {
  let methods: ReflectionMethod[] | undefined;
  for (const path of paths) {
    const method = (): ReflectionMethod => {
      const found = (methods ??= loadMethods()).find((each) => each.path === path);
      assert(found !== undefined, () => `@grpc/reflection has no method ${path}`);
      return found;
    };
    const handle: Handler = (call) => method().handle(call);
    server.register(
      path,
      handle,
      (response) => method().responseSerialize(response),
      (bytes) => method().requestDeserialize(bytes),
      'bidi',
    );
  }
}
