import type { ClientHttp2Stream } from 'node:http2';
import type { Crc32 } from '../../../lib/base/ports/environment.js';
import { encodeMessages, encodeNumber, FrameKind, type EncodedFrame } from '../common/frame.js';
import type { LinkOptions } from '../common/options.js';
import type { OutgoingQueue } from '../common/outgoing-queue.js';
import { writeFrames } from './frame-stream.js';
import type { StreamWriter } from './connection.js';

/**
 * Moves messages from the queue to a control connection. Messages queued during a write are batched into the next frame; only full
 * frames are written without waiting for that write. Messages that the connection cannot accept stay in the queue, so
 * memory is bounded by `writeAheadBytes`, one frame, and the queue's own limits.
 */
export class PeerMessageWriter implements StreamWriter {
  readonly #stream: ClientHttp2Stream;
  readonly #queue: OutgoingQueue;
  readonly #crc32: Crc32;
  readonly #options: LinkOptions;
  readonly #onWritten: (messages: number, bytes: number) => void;
  #pendingBytes = 0;
  #writesDone = 0;

  constructor(
    stream: ClientHttp2Stream,
    queue: OutgoingQueue,
    crc32: Crc32,
    options: LinkOptions,
    onWritten: (messages: number, bytes: number) => void,
  ) {
    this.#stream = stream;
    this.#queue = queue;
    this.#crc32 = crc32;
    this.#options = options;
    this.#onWritten = onWritten;
  }

  get pendingBytes(): number {
    return this.#pendingBytes;
  }

  get writesDone(): number {
    return this.#writesDone;
  }

  /** Writes as many frames as the write-ahead limit allows. */
  write(): void {
    while (this.#queue.length > 0 && this.#mayWrite()) this.#writeFrame();
  }

  /**
   * A node heartbeat bypasses the queue, because it implies nothing about queued messages. It is dropped if the
   * connection is backed up.
   */
  writePresence(epoch: number): void {
    if (this.#stream.closed || this.#stream.destroyed || this.#pendingBytes >= this.#options.writeAheadBytes) return;
    this.#writeOut(encodeNumber(this.#crc32, FrameKind.presence, epoch));
  }

  #mayWrite(): boolean {
    if (this.#stream.closed || this.#stream.destroyed) return false;
    if (this.#pendingBytes === 0) return true;
    const { writeAheadBytes, frameBytesTarget } = this.#options;
    return this.#pendingBytes < writeAheadBytes && this.#queue.bytes >= frameBytesTarget;
  }

  #writeFrame(): void {
    const { deliveries, sizes } = this.#queue.take(this.#options.frameBytesTarget);
    const frame = encodeMessages(this.#crc32, deliveries, sizes);
    this.#writeOut(frame);
    this.#onWritten(deliveries.length, frame.bytes);
  }

  #writeOut(frame: EncodedFrame): void {
    this.#pendingBytes += frame.bytes;
    writeFrames(this.#stream, [frame], () => {
      this.#pendingBytes -= frame.bytes;
      this.#writesDone += 1;
      this.write();
    });
  }
}
