/** Reading what exports have stored. It is implemented above this layer, in src/services/export/archive. */
import { LogboomError } from '../../../lib/base/errors.js';
import type { CallContext, UnaryMethod } from './context.js';

export interface ArchiveMethods {
  readonly read: UnaryMethod<Buffer, Buffer>;
  /** A RECORD_TRIMMED of a stream or topic, with the name of an export that has the record where there is one. Never rejects. */
  pointToExport(trimmed: LogboomError, stream: string, context: CallContext): Promise<LogboomError>;
}

/** For a node without worker threads, as in the simulator. */
export const noArchives: ArchiveMethods = {
  read: () => Promise.reject(new LogboomError('ARCHIVE_REFUSED', 'This node cannot read archives.')),
  pointToExport: (trimmed) => Promise.resolve(trimmed),
};
