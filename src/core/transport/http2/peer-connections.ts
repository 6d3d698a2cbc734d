import type { ClientHttp2Session, ClientHttp2Stream } from 'node:http2';
import type { LogboomError } from '../../../lib/base/errors.js';
import type { NodeId, PartitionId } from '../../../lib/base/ids.js';
import type { Timer } from '../../../lib/base/ports/clock.js';
import type { Crc32 } from '../../../lib/base/ports/environment.js';
import type { WireMessage } from '../../raft/index.js';
import { isData } from '../common/data-queue.js';
import { DataSender, type DataSenderParts, type DeferredAnswer } from '../common/data-sender.js';
import { nodeUnreachable } from '../common/failures.js';
import { encodeMessages, encodeNumber, FrameKind, type EncodedFrame } from '../common/frame.js';
import type { MemberHello } from '../common/identity.js';
import type { LinkOptions } from '../common/options.js';
import type { OutgoingQueue } from '../common/outgoing-queue.js';
import type { LinkParts, NodeAddress } from '../common/types.js';
import { PeerConnection, type StreamWriter } from './connection.js';
import { writeFrames } from './frame-stream.js';

export interface PeerConnectionsEvents {
  /** Both connections are open. Control messages are sent as soon as theirs is. */
  readonly onOpen: (hello: MemberHello) => void;
  readonly onWritten: (messages: number, bytes: number) => void;
  readonly onRoundTrip: (roundTripMs: number) => void;
  /** Either connection has ended. The owner must close both. */
  readonly onEnd: (error: LogboomError, isDataStalled: boolean) => void;
}

interface Peer {
  readonly nodeId: NodeId;
  readonly address: NodeAddress;
}

/**
 * The control and the data connection to a peer, which begin and end together. Heartbeats, votes, responses, pings and
 * calls take the first, so that they never wait in a socket's buffer behind entries. A peer of 0.5.0 or earlier gets
 * everything over that one.
 */
export class PeerConnections {
  readonly #parts: LinkParts;
  readonly #queue: OutgoingQueue;
  readonly #control: PeerConnection<PeerMessageWriter>;
  #data: PeerConnection<DataWriter> | undefined;
  readonly #due = { control: false, data: false };
  /** This timer runs while the only unsent appends are commit LSN updates. */
  #commitTimer: Timer | undefined;

  /** @param queue holds the messages of the control connection, and all messages until that is open */
  constructor(parts: LinkParts, peer: Peer, queue: OutgoingQueue, events: PeerConnectionsEvents) {
    const { environment, options } = parts;
    this.#parts = parts;
    this.#queue = queue;
    this.#control = new PeerConnection(
      parts,
      peer,
      {
        kind: 'control',
        makeWriter: (stream) => new PeerMessageWriter(stream, queue, environment.crc32, options, events.onWritten),
      },
      {
        onOpen: (hello) => (hello.takesData ? this.#openData(peer, events) : events.onOpen(hello)),
        onRoundTrip: events.onRoundTrip,
        onEnd: (error) => events.onEnd(error, false),
      },
    );
  }

  /** The session for calls; undefined unless it is open. */
  get session(): ClientHttp2Session | undefined {
    return this.#control.isOpen ? this.#control.session : undefined;
  }

  get data(): DataSender | undefined {
    return this.#data?.writer;
  }

  /** Returns the outcome, as `OutgoingQueue.offer` does. */
  offer(partitionId: PartitionId, message: WireMessage): ReturnType<OutgoingQueue['offer']> {
    const data = isData(message) ? this.data : undefined;
    const kind = data === undefined ? 'control' : 'data';
    if (saysCommitOnly(message)) this.#writeSoon(kind);
    else this.#writeInMicrotask(kind);
    if (data === undefined) return this.#queue.offer(partitionId, message);
    return data.offer(partitionId, message) ? 'queued' : this.#queue.lose(partitionId);
  }

  /** Returns false if there is no data connection. */
  offerAnswer(answer: DeferredAnswer): boolean {
    this.data?.offerAnswer(answer);
    this.#writeInMicrotask('data');
    return this.data !== undefined;
  }

  writePresence(epoch: number): void {
    if (this.#control.isOpen) this.#control.writer.writePresence(epoch);
  }

  close(): void {
    this.#commitTimer?.cancel();
    this.#control.close();
    this.#data?.close();
    this.data?.end(nodeUnreachable('the data connection has ended before the response was complete', 'unknown'));
  }

  #openData(peer: Peer, { onOpen, onWritten, onEnd }: PeerConnectionsEvents): void {
    const parts = this.#parts;
    const makeWriter = (stream: ClientHttp2Stream): DataWriter => new DataWriter(parts, stream, onWritten);
    this.#data = new PeerConnection(parts, peer, { kind: 'data', makeWriter }, { onOpen, onEnd });
    for (const { partitionId, message } of this.#queue.take(Infinity).deliveries) this.offer(partitionId, message);
  }

  /** Defers the write to a microtask, so that messages sent in the same turn of the event loop share a frame. */
  #writeInMicrotask(kind: 'control' | 'data'): void {
    if (kind === 'data' || this.#data === undefined) {
      this.#commitTimer?.cancel();
      this.#commitTimer = undefined;
    }
    if (this.#due[kind]) return;
    this.#due[kind] = true;
    queueMicrotask(() => {
      this.#due[kind] = false;
      (kind === 'data' ? this.#data : this.#control)?.write();
    });
  }

  /** Writes the queue together with the next message, or on its own after `commitDelayMs`. */
  #writeSoon(kind: 'control' | 'data'): void {
    if (this.#due[kind] || this.#commitTimer !== undefined || !this.#control.isOpen) return;
    const { environment, options } = this.#parts;
    this.#commitTimer = environment.clock.setTimer(options.commitDelayMs, () => this.#writeInMicrotask(kind));
  }
}

/**
 * An append without entries carries only a commit LSN. It can be delayed, because only LSN-bounded reads on followers
 * wait for it. An empty probe looks the same, and may be delayed too.
 */
const saysCommitOnly = (message: WireMessage): boolean => message.type === 'append' && message.entries.length === 0;

/** Writes a data connection. It need not wait for the stream to drain, because the window bounds what is written. */
class DataWriter extends DataSender implements StreamWriter {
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

/**
 * Moves messages from the queue to a control connection. Messages queued during a write are batched into the next frame; only full
 * frames are written without waiting for that write. Messages that the connection cannot accept stay in the queue, so
 * memory is bounded by `writeAheadBytes`, one frame, and the queue's own limits.
 */
class PeerMessageWriter implements StreamWriter {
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
