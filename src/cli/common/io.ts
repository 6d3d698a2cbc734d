import { once } from 'node:events';
import type { Readable, Writable } from 'node:stream';

/** The process's streams, environment and signals, which tests replace. */
export interface CommandIo {
  readonly stdin: Readable & { readonly isTTY?: boolean };
  readonly stdout: Writable & { readonly isTTY?: boolean; readonly columns?: number };
  readonly stderr: Writable & { readonly isTTY?: boolean; readonly columns?: number };
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Aborts when the user asks the command to end: SIGINT or SIGTERM. */
  readonly interrupted: AbortSignal;
}

/**
 * Standard output with back-pressure. A reader that goes away (`| head`) is no error: the output is then closed, and what
 * is written is dropped.
 */
export class Output {
  readonly #stream: Writable;
  readonly #closed = new AbortController();

  constructor(stream: Writable) {
    this.#stream = stream;
    stream.on('error', (error: NodeJS.ErrnoException) => {
      this.#closed.abort(error);
    });
  }

  /** Aborts when the reader is gone or a write has failed. A failed write is reported when the command ends. */
  get closed(): AbortSignal {
    return this.#closed.signal;
  }

  /** Resolves when the next chunk may be written; rejects only for errors that are not a reader gone away. */
  async write(chunk: string | Uint8Array): Promise<void> {
    this.#check();
    if (this.#closed.signal.aborted || chunk.length === 0 || this.#stream.write(chunk)) return;
    // The wait also ends with an error of the stream, which `#check` judges.
    await once(this.#stream, 'drain').catch(() => {});
    this.#check();
  }

  /** Writes the parts of all items in chunks of about 64 KiB, and returns false if the reader left before the end. */
  async writeAll<Item>(items: Iterable<Item>, partsOf: (item: Item) => readonly Uint8Array[]): Promise<boolean> {
    let parts: Uint8Array[] = [];
    let bytes = 0;
    for (const item of items) {
      for (const part of partsOf(item)) {
        parts.push(part);
        bytes += part.length;
      }
      if (bytes < 64 * 1024) continue;
      await this.write(Buffer.concat(parts, bytes));
      if (this.closed.aborted) return false;
      parts = [];
      bytes = 0;
    }
    await this.write(Buffer.concat(parts, bytes));
    return true;
  }

  #check(): void {
    if (!this.#closed.signal.aborted) return;
    const error = this.#closed.signal.reason as NodeJS.ErrnoException;
    if (!isReaderGone(error)) throw error;
  }
}

const isReaderGone = ({ code }: NodeJS.ErrnoException): boolean => code === 'EPIPE' || code === 'ERR_STREAM_DESTROYED';

/** Resolves when all earlier writes have left the process or have failed. */
export function written(stream: Writable): Promise<void> {
  // The stream emits its error event after the write callback.
  return new Promise((resolve) => stream.write('', () => setImmediate(resolve)));
}

/**
 * Returns a function that waits for all writes, and rejects if one failed. A reader that went away does not count as a
 * failure.
 */
export function watchOutput(stream: Writable): () => Promise<void> {
  // Standard output itself forgets its errors.
  let failure: Error | undefined;
  stream.on('error', (error) => {
    if (!isReaderGone(error)) failure ??= error;
  });
  return async () => {
    await written(stream);
    if (failure) throw failure;
  };
}
