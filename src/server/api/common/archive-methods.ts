/** The interface for reading exported files. It is implemented above this layer, in src/services/export/archive. */
import { LogboomError } from '../../../lib/base/errors.js';
import type { CallContext, UnaryMethod } from './context.js';

export interface ArchiveMethods {
  readonly read: UnaryMethod<Buffer, Buffer>;
  /** Adds to a RECORD_TRIMMED error the name of an export that has the record, if there is one. Never rejects. */
  pointToExport(trimmed: LogboomError, stream: string, context: CallContext): Promise<LogboomError>;
}

/** The implementation for a node without worker threads, as in the simulator. */
export const noArchives: ArchiveMethods = {
  read: () => Promise.reject(new LogboomError('ARCHIVE_REFUSED', 'This node cannot read archives.')),
  pointToExport: (trimmed) => Promise.resolve(trimmed),
};
