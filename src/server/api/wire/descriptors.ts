/** The descriptors of proto/logboom/v1. */
import { fileURLToPath } from 'node:url';
import { loadSync, type PackageDefinition } from '@grpc/proto-loader';

/** The same from src/ and dist/. */
const protoDirectory = fileURLToPath(new URL('../../../../proto', import.meta.url));

const files = ['streams', 'topics', 'groups', 'exports', 'query', 'sql', 'alerts', 'erasures', 'agents', 'cluster'].map(
  (name) => `logboom/v1/${name}.proto`,
);

export const packageName = 'logboom.v1';

export function loadDescriptors(options: { readonly keepCase: boolean }): PackageDefinition {
  return loadSync(files, {
    ...options,
    includeDirs: [protoDirectory],
  });
}

/** With the names of fields as the files have them. */
export const descriptors: PackageDefinition = loadDescriptors({ keepCase: true });
