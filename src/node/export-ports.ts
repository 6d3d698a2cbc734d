/** The real world of exports: stores, the file system, and writers in worker threads. */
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
    // What cannot be looked at cannot be passed through either, and the store then says why.
    isLink: (path) =>
      lstat(path).then(
        (status) => status.isSymbolicLink(),
        () => false,
      ),
  };
}
