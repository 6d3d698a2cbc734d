/** Reading what exports have stored. It is implemented above this layer, in src/export/archive. */
import type { LogboomError } from '../../base/errors.js';
import type { CallContext, UnaryMethod } from './context.js';

export interface ArchiveMethods {
  readonly read: UnaryMethod<Buffer, Buffer>;
  /** A RECORD_TRIMMED of a stream or topic, with the name of an export that has the record where there is one. Never rejects. */
  pointToExport(trimmed: LogboomError, stream: string, context: CallContext): Promise<LogboomError>;
}
