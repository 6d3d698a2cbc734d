import type { Http2Stream } from 'node:http2';
import { asError } from '../../../lib/base/errors.js';
import { LinkFormatError, type EncodedFrame, type LinkFrame, type FrameAssembler } from '../common/frame.js';

/** Writes frames as one batch, and calls `onTaken` when the connection has accepted them. */
export function writeFrames(stream: Http2Stream, frames: readonly EncodedFrame[], onTaken?: () => void): void {
  const chunks = frames.flatMap((frame) => frame.chunks);
  stream.cork();
  for (const [index, chunk] of chunks.entries()) stream.write(chunk, index === chunks.length - 1 ? onTaken : undefined);
  stream.uncork();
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
