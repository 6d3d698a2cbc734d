/** What a protocol gives the sink: a way to turn a body into records. */
import type { RecordWriter } from './record-writer.js';

/** To be listed in src/node/worker.ts. */
export interface Format<Options = undefined, Output = RecordWriter, Report = void> {
  readonly name: string;
  /**
   * Runs in a worker thread, on a body that is decompressed already. What cannot be read is kept, with `out.mark`.
   *
   * @param options plain data: they are copied between threads
   * @returns plain data for the caller of the sink
   * @throws LogboomError INVALID_ARGUMENT or REQUEST_TOO_LARGE when the whole body is unusable; nothing of it is stored then
   */
  decode(body: Buffer, out: Output, options: Options): Report;
}
