/** The interface by which a protocol turns a request body into records for the sink. */
import type { RecordWriter } from './record-writer.js';

/** Every format must be listed in src/node/worker.ts. */
export interface Format<Options = undefined, Output = RecordWriter, Report = void> {
  readonly name: string;
  /**
   * Runs on a body that is decompressed already. Unreadable parts are stored and flagged with `out.mark`. A small body
   * is decoded on the main thread, so the work must be bounded by the body's size and by `out.limits.bodyBytes`.
   *
   * @param options plain data, which is copied between threads
   * @returns plain data for the caller of the sink
   * @throws LogboomError INVALID_ARGUMENT or REQUEST_TOO_LARGE when the whole body is unusable; nothing of it is stored
   *   then
   */
  decode(body: Buffer, out: Output, options: Options): Report;
}
