import type { Http2Stream } from 'node:http2';
import { asError } from '../../../lib/base/errors.js';
import { LinkFormatError, type EncodedFrame, type LinkFrame, type FrameAssembler } from '../common/frame.js';

/**
 * Writes frames as one batch, and calls `onTaken` when the connection has accepted them. Returns false if the caller
 * should wait for that before writing more.
 */
export function writeFrames(stream: Http2Stream, frames: readonly EncodedFrame[], onTaken?: () => void): boolean {
  const chunks = frames.flatMap((frame) => frame.chunks);
  let isWritable = true;
  stream.cork();
  for (const [index, chunk] of chunks.entries()) {
    const isLast = index === chunks.length - 1;
    isWritable = isLast && onTaken !== undefined ? stream.write(chunk, onTaken) : stream.write(chunk);
  }
  stream.uncork();
  return isWritable;
}

/** Resolves when the stream takes more, or is closed. */
export function untilWritable(stream: Http2Stream): Promise<void> {
  return new Promise((resolve) => {
    if (stream.closed || stream.destroyed) return resolve();
    const finish = (): void => {
      stream.off('drain', finish);
      stream.off('close', finish);
      resolve();
    };
    stream.on('drain', finish);
    stream.on('close', finish);
  });
}

/**
 * Returns the first frame of a stream; rejects with an error of `assembler`, or when the stream ends first. Later data
 * is read and discarded, so that the end of the stream is noticed.
 */
export function readFirstFrame(stream: Http2Stream, assembler: FrameAssembler): Promise<LinkFrame> {
  return new Promise((resolve, reject) => {
    const finish = (work: () => void): void => {
      stream.off('data', onData);
      stream.off('end', onEnd);
      stream.off('close', onEnd);
      stream.resume();
      work();
    };
    const onData = (chunk: Buffer): void => {
      try {
        const [frame] = assembler.push(chunk);
        if (frame !== undefined) finish(() => resolve(frame));
      } catch (error) {
        finish(() => reject(asError(error)));
      }
    };
    const onEnd = (): void => reject(new LinkFormatError('truncated', 'the stream ended without a whole frame'));
    stream.on('data', onData);
    stream.once('end', onEnd);
    stream.once('close', onEnd);
  });
}

/** Reads a stream's frames on demand. Reads ahead by at most the rest of the last chunk. */
export class LinkFrameReader {
  readonly #stream: Http2Stream;
  #frames: LinkFrame[] = [];
  #failure: Error | undefined;
  #hasEnded = false;
  #isDiscarding = false;
  #wake: (() => void) | undefined;

  constructor(stream: Http2Stream, assembler: FrameAssembler) {
    this.#stream = stream;
    stream.on('data', (chunk: Buffer) => this.#take(assembler, chunk));
    stream.on('error', (error) => this.fail(error));
    for (const event of ['end', 'close']) {
      stream.on(event, () => {
        this.#hasEnded = true;
        this.#wake?.();
      });
    }
  }

  /** Returns the next frame, or undefined at the end. Rejects with the stream's error, or the one passed to `fail`. */
  async next(): Promise<LinkFrame | undefined> {
    for (;;) {
      if (this.#failure !== undefined) throw this.#failure;
      const frame = this.#frames.shift();
      if (frame !== undefined || this.#hasEnded) return frame;
      this.#stream.resume();
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }

  /** Adds frames that have come another way. */
  add(frames: readonly LinkFrame[]): void {
    this.#frames.push(...frames);
    this.#wake?.();
  }

  /** Stops reading, and makes `next` reject with the error. */
  fail(error: Error): void {
    this.#failure ??= error;
    this.discard();
    this.#wake?.();
  }

  /** Discards all further data, so that the stream can end. Do not call `next` afterwards. */
  discard(): void {
    this.#isDiscarding = true;
    this.#frames = [];
    this.#stream.resume();
  }

  #take(assembler: FrameAssembler, chunk: Buffer): void {
    if (this.#isDiscarding) return;
    try {
      this.#frames.push(...assembler.push(chunk));
    } catch (error) {
      this.fail(asError(error));
    }
    if (this.#frames.length === 0) return;
    this.#stream.pause();
    this.#wake?.();
  }
}
