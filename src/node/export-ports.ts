/** The real world of exports: stores, the file system, and writers in worker threads. */
import { lstat } from 'node:fs/promises';
import type { Environment } from '../base/ports/environment.js';
import type { ExportPorts } from '../export/common/ports.js';
import { PooledFileWriters } from '../export/files/writer.js';
import { openObjectStore } from '../object-store/index.js';
import type { Workers } from '../platform/worker-pool.js';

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
