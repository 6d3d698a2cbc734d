/** The descriptors of proto/logboom/v1, with field names as the files have them. */
import { fileURLToPath } from 'node:url';
import { loadSync, type PackageDefinition } from '@grpc/proto-loader';

/** The same from src/ and dist/. */
const protoDirectory = fileURLToPath(new URL('../../../proto', import.meta.url));

export const packageName = 'logboom.v1';

export const descriptors: PackageDefinition = loadSync(['logboom/v1/streams.proto', 'logboom/v1/cluster.proto'], {
  keepCase: true,
  includeDirs: [protoDirectory],
});
