import type { ClientHttp2Stream } from 'node:http2';
import { DataSender, type DataSenderParts } from '../common/data-sender.js';
import type { StreamWriter } from './connection.js';
import { writeFrames } from './frame-stream.js';

/** Writes a data connection. It need not wait for the stream to drain, because the window bounds what is written. */
export class DataWriter extends DataSender implements StreamWriter {
  readonly #stream: ClientHttp2Stream;

  constructor(parts: DataSenderParts, stream: ClientHttp2Stream, onSent: (messages: number, bytes: number) => void) {
    super(parts, onSent);
    this.#stream = stream;
  }

  write(): void {
    if (this.#stream.closed || this.#stream.destroyed) return;
    const frames = this.take();
    if (frames.length > 0) writeFrames(this.#stream, frames);
  }
}
