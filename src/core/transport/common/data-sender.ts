/** The sending side of a data connection, without its I/O: turns what waits into frames, as far as the window allows. */
import type { LogboomError } from '../../../lib/base/errors.js';
import type { PartitionId } from '../../../lib/base/ids.js';
import type { LinkBacklog } from '../../../lib/base/link-backlog.js';
import { raftMessageBytes, type WireMessage } from '../../raft/index.js';
import { DataQueue, smallBytes, type Lane, type QueuedMessage } from './data-queue.js';
import {
  decodeNumber,
  encodeFrame,
  encodeMessages,
  encodeNumber,
  encodePiece,
  FrameKind,
  type EncodedFrame,
  type LinkFrame,
} from './frame.js';
import { cutPiece } from './pieces.js';
import { SendWindow } from './send-window.js';
import type { LinkParts } from './types.js';

export interface DataSenderParts extends Pick<LinkParts, 'options'> {
  readonly environment: Pick<LinkParts['environment'], 'clock' | 'crc32'>;
}

/** The response to a peer's background call. */
export interface DeferredAnswer {
  readonly id: number;
  readonly body: Uint8Array;
  /** It must abort when the call has ended. */
  readonly signal: AbortSignal;
  /** The connection has ended before that. */
  readonly onLost: (error: LogboomError) => void;
}

/** Returns the receiver's answer to a mark. */
export function answerMark({ clock, crc32 }: DataSenderParts['environment']): EncodedFrame {
  return encodeNumber(crc32, FrameKind.mark, Math.round(clock.monotonicMs() * 1000));
}

/** An instance lasts as long as its connection. */
export class DataSender {
  readonly #parts: DataSenderParts;
  readonly #onSent: (messages: number, bytes: number) => void;
  readonly #queue = new DataQueue();
  readonly #window: SendWindow;
  /** The unsent rest of each frame that is being cut into pieces. */
  readonly #begun = new Map<Lane, Uint8Array[]>();
  readonly #onAnswerLost = new Set<(error: LogboomError) => void>();
  #marksAnswered = 0;

  /** @param onSent is called for each whole frame of messages */
  constructor(parts: DataSenderParts, onSent: (messages: number, bytes: number) => void) {
    this.#parts = parts;
    this.#onSent = onSent;
    this.#window = new SendWindow(parts.options.streamWindowBytes);
  }

  get queuedMessages(): number {
    return this.#queue.length;
  }

  get queuedBytes(): number {
    return this.#queue.bytes.live + this.#queue.bytes.background;
  }

  /** The bytes whose arrival the receiver has yet to confirm. */
  get pendingBytes(): number {
    return this.#window.awaitedBytes;
  }

  get writesDone(): number {
    return this.#marksAnswered;
  }

  /** Returns false if the message is dropped. That does not happen to a partition that heeds `backlog`. */
  offer(partitionId: PartitionId, message: WireMessage): boolean {
    const lane = this.#queue.laneOf(partitionId);
    const { queueMessagesMax, queueBytesMax } = this.#parts.options;
    // A lane that `backlog` still invites to send takes an entry of any size.
    const isFull =
      lane !== undefined && 2 * lane.bytes >= queueBytesMax && lane.bytes + raftMessageBytes(message) > queueBytesMax;
    if (isFull || (lane?.items.length ?? 0) >= queueMessagesMax) return false;
    this.#queue.addMessage(partitionId, message);
    return true;
  }

  offerAnswer({ id, body, signal, onLost }: DeferredAnswer): void {
    const frame = encodeFrame(this.#parts.environment.crc32, FrameKind.payload, body);
    this.#queue.addAnswer(id, frame, () => signal.aborted);
    this.#onAnswerLost.add(onLost);
    signal.addEventListener('abort', () => this.#onAnswerLost.delete(onLost), { once: true });
  }

  /** Returns undefined while next to nothing waits. */
  backlog(partitionId: PartitionId): LinkBacklog | undefined {
    if (this.queuedBytes < smallBytes) return undefined;
    const { live, background } = this.#queue.bytes;
    const lane = this.#queue.laneOf(partitionId);
    const classBytes = lane?.items.at(-1)?.isBackground === true ? background : live;
    const { queueBytesMax } = this.#parts.options;
    const takesEntries = lane === undefined || 2 * classBytes < queueBytesMax;
    return {
      takesEntries,
      takesCommitted: takesEntries && background < 2 * queueBytesMax,
      roomBytes: this.#window.bytes - live,
      passingBytes: smallBytes - (lane?.bytes ?? 0),
      isCatchingUp: background > 0,
    };
  }

  /** Returns the frames to write now. Call it after each offer, and after each answer to a mark. */
  take(): EncodedFrame[] {
    const { clock, crc32 } = this.#parts.environment;
    const window = this.#window;
    const frames: EncodedFrame[] = [];
    for (;;) {
      if (window.isMarkDue) {
        window.marked(clock.monotonicMs());
        frames.push(encodeNumber(crc32, FrameKind.mark, 0));
      }
      const lane = this.#queue.next;
      if (lane === undefined || !window.isOpen) return frames;
      const frame = this.#takeMessages(window.pieceBytes) ?? this.#takePiece(lane, window.pieceBytes);
      if (frame === undefined) continue;
      window.sent(frame.bytes);
      frames.push(frame);
    }
  }

  /** @throws LinkFormatError */
  onMarkAnswered(frame: LinkFrame): void {
    this.#marksAnswered += 1;
    this.#window.answered(decodeNumber(frame) / 1000, this.#parts.environment.clock.monotonicMs());
  }

  /** The connection has ended. */
  end(error: LogboomError): void {
    for (const onLost of this.#onAnswerLost) onLost(error);
  }

  /** Takes whole messages, as long as it is their turn and they fit. */
  #takeMessages(bytesMax: number): EncodedFrame | undefined {
    const taken: QueuedMessage[] = [];
    for (let lane = this.#queue.next, left = bytesMax; lane !== undefined; lane = this.#queue.next) {
      const [item] = lane.items;
      if (item === undefined || 'frame' in item || item.bytes > left || this.#begun.has(lane)) break;
      taken.push(item);
      left -= item.bytes;
      this.#queue.taken(lane, item.bytes);
    }
    if (taken.length === 0) return undefined;
    const frame = this.#encode(taken);
    this.#onSent(taken.length, frame.bytes);
    return frame;
  }

  /** Returns undefined if it has dropped an answer that nobody waits for. One that is begun is finished. */
  #takePiece(lane: Lane, bytesMax: number): EncodedFrame | undefined {
    const [item] = lane.items;
    if (item === undefined) return undefined;
    let chunks = this.#begun.get(lane);
    if (chunks === undefined) {
      if ('frame' in item && item.isCancelled()) return void this.#queue.taken(lane, item.bytes);
      const frame = 'frame' in item ? item.frame : this.#encode([item]);
      if ('delivery' in item) this.#onSent(1, frame.bytes);
      chunks = [...frame.chunks];
      this.#begun.set(lane, chunks);
    }
    // The last piece takes all that is left, because the queue does not count the header of a frame of messages.
    const isLast = lane.firstBytes <= bytesMax;
    if (isLast) this.#begun.delete(lane);
    this.#queue.taken(lane, Math.min(lane.firstBytes, bytesMax));
    return encodePiece(this.#parts.environment.crc32, lane.id, isLast ? chunks : cutPiece(chunks, bytesMax));
  }

  #encode(messages: readonly QueuedMessage[]): EncodedFrame {
    const deliveries = messages.map(({ delivery }) => delivery);
    const sizes = messages.map(({ size }) => size);
    return encodeMessages(this.#parts.environment.crc32, deliveries, sizes);
  }
}
