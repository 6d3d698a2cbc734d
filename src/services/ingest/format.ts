/** What a protocol gives the sink: a way to turn a body into records. */
import type { RecordWriter } from './record-writer.js';

/** To be listed in src/node/worker.ts. */
export interface Format<Options = undefined, Output = RecordWriter> {
  readonly name: string;
  /**
   * Runs in a worker thread, on a body that is decompressed already. A bad record is given to `out.reject`.
   *
   * @param options plain data: they are copied between threads
   * @throws LogboomError INVALID_ARGUMENT or REQUEST_TOO_LARGE when the whole body is unusable; nothing of it is stored then
   */
  decode(body: Buffer, out: Output, options: Options): void;
}
