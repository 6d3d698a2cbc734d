/** The descriptors of proto/logboom/v1. */
import { fileURLToPath } from 'node:url';
import { loadSync, type PackageDefinition } from '@grpc/proto-loader';

/** The same from src/ and dist/. */
const protoDirectory = fileURLToPath(new URL('../../../proto', import.meta.url));

export const packageName = 'logboom.v1';

export function loadDescriptors(options: { readonly keepCase: boolean }): PackageDefinition {
  return loadSync(['logboom/v1/streams.proto', 'logboom/v1/topics.proto', 'logboom/v1/cluster.proto'], {
    ...options,
    includeDirs: [protoDirectory],
  });
}

/** With the names of fields as the files have them. */
export const descriptors: PackageDefinition = loadDescriptors({ keepCase: true });
