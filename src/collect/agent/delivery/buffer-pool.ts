import { RecordSetWriter } from '../../../lib/records/writer.js';

/** A whole turn fits. Pages that are never written take no memory. */
const capacityBytes = 576 * 1024;
const keptBuffersMax = 12;

export class BufferPool {
  readonly #free: RecordSetWriter[] = [];

  take(): RecordSetWriter {
    return this.#free.pop() ?? new RecordSetWriter(capacityBytes, { writesDefaults: true });
  }

  /** Nobody may read it any more. */
  give(buffer: RecordSetWriter | undefined): void {
    if (buffer === undefined || buffer.out.bytes.length > capacityBytes || this.#free.length === keptBuffersMax) return;
    buffer.reset();
    this.#free.push(buffer);
  }
}
