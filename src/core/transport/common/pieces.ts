/** A large frame crosses a data connection in pieces, so that the frames of other lanes need not wait for all of it. */
import type { PartitionId } from '../../../lib/base/ids.js';
import type { Crc32 } from '../../../lib/base/ports/environment.js';
import { decodePiece, FrameAssembler, FrameKind, LinkFormatError, type LinkFrame } from './frame.js';

export const partitionLane = (partitionId: PartitionId): number => 2 * partitionId;
export const answerLane = (answerId: number): number => 2 * answerId + 1;

/** Removes the first `bytes` from the chunks, and returns them without a copy. */
export function cutPiece(chunks: Uint8Array[], bytes: number): Uint8Array[] {
  const piece: Uint8Array[] = [];
  for (let left = bytes, chunk = chunks[0]; left > 0 && chunk !== undefined; chunk = chunks[0]) {
    piece.push(chunk.subarray(0, left));
    if (chunk.length > left) chunks[0] = chunk.subarray(left);
    else chunks.shift();
    left -= chunk.length;
  }
  return piece;
}

export interface JoinedFrame {
  readonly frame: LinkFrame;
  /** The call that a payload answers; undefined for a frame of messages. */
  readonly answerId: number | undefined;
}

export class PieceAssembler {
  readonly #crc32: Crc32;
  readonly #frameBytesMax: number;
  readonly #lanes = new Map<number, FrameAssembler>();

  constructor(crc32: Crc32, frameBytesMax: number) {
    this.#crc32 = crc32;
    this.#frameBytesMax = frameBytesMax;
  }

  /**
   * Returns the frame that the piece completes, if any.
   *
   * @throws LinkFormatError
   */
  push(piece: LinkFrame): JoinedFrame | undefined {
    const { lane, bytes } = decodePiece(piece);
    const assembler = this.#lanes.get(lane) ?? new FrameAssembler(this.#crc32, this.#frameBytesMax);
    const [frame, ...more] = assembler.push(bytes);
    if (frame === undefined) return void this.#lanes.set(lane, assembler);
    this.#lanes.delete(lane);
    assembler.end();
    const answerId = lane % 2 === 1 ? (lane - 1) / 2 : undefined;
    if (more.length > 0 || frame.kind !== (answerId === undefined ? FrameKind.messages : FrameKind.payload))
      throw new LinkFormatError('kind', `the pieces of lane ${lane} are not one frame of its kind`);
    return { frame, answerId };
  }
}
