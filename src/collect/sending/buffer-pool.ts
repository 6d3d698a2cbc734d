import { RecordSetWriter } from '../../lib/records/writer.js';

type WriterOptions = ConstructorParameters<typeof RecordSetWriter>[1];

/** A buffer holds the records of a whole time slice. Pages that are never written use no memory. */
const sliceBytes = 576 * 1024;
const keptBuffersMax = 12;

export class BufferPool {
  readonly #free: RecordSetWriter[] = [];
  readonly #capacityBytes: number;
  readonly #options: WriterOptions;

  constructor(capacityBytes = sliceBytes, options: WriterOptions = { writesDefaults: true }) {
    this.#capacityBytes = capacityBytes;
    this.#options = options;
  }

  take(): RecordSetWriter {
    return this.#free.pop() ?? new RecordSetWriter(this.#capacityBytes, this.#options);
  }

  /** Returns a buffer to the pool. The caller must not read it afterwards. */
  give(buffer: RecordSetWriter | undefined): void {
    if (buffer === undefined || buffer.out.bytes.length > this.#capacityBytes || this.#free.length === keptBuffersMax)
      return;
    buffer.reset();
    this.#free.push(buffer);
  }
}
