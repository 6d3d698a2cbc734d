/** The production ports of exports: stores, the file system, and writers in worker threads. */
import { lstat } from 'node:fs/promises';
import type { Environment } from '../lib/base/ports/environment.js';
import type { ExportPorts } from '../services/export/common/ports.js';
import { PooledFileWriters } from '../services/export/files/writer.js';
import { openObjectStore } from '../core/object-store/index.js';
import type { Workers } from '../lib/platform/worker-pool.js';

export function exportPortsOf(environment: Environment, workers: Workers): ExportPorts {
  return {
    writers: new PooledFileWriters(workers),
    openStore: (location, options) => openObjectStore(location, environment, options),
    // A path that cannot be inspected cannot be traversed either, and the store then reports the error.
    isLink: (path) =>
      lstat(path).then(
        (status) => status.isSymbolicLink(),
        () => false,
      ),
  };
}
