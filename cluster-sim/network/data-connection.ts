/** The data connection to a peer. The server's own code makes and reads its frames, and they arrive once and in order. */
import type { LogboomError } from '../../src/lib/base/errors.js';
import type { NodeId } from '../../src/lib/base/ids.js';
import { answerMark, DataSender } from '../../src/core/transport/common/data-sender.js';
import {
  decodeMessages,
  FrameAssembler,
  FrameKind,
  type EncodedFrame,
  type LinkFrame,
} from '../../src/core/transport/common/frame.js';
import { PieceAssembler } from '../../src/core/transport/common/pieces.js';
import type { Channel } from './network.js';
import { OrderedFlow } from './ordered-flow.js';
import type { LinkEnd } from './link-end.js';

export interface DataConnectionParts {
  readonly client: LinkEnd;
  readonly server: LinkEnd;
  readonly from: NodeId;
  /** Whether the server still has the control connection that this one belongs to. */
  readonly isAccepted: () => boolean;
  readonly onSent: (bytes: number) => void;
  /** The server's machine knows nothing of the connection, and says so. */
  readonly onRefused: () => void;
}

const resolved = Promise.resolve();

export class DataConnection {
  readonly sender: DataSender;
  readonly #parts: DataConnectionParts;
  readonly #channel: Channel;
  readonly #forth: OrderedFlow;
  readonly #back: OrderedFlow;
  readonly #pieces: PieceAssembler;
  #isClosed = false;
  #isDue = false;

  constructor(parts: DataConnectionParts) {
    const { client, server, isAccepted } = parts;
    const { network, world } = client.parts.fabric;
    this.#parts = parts;
    this.sender = new DataSender(client.parts, (_messages, bytes) => parts.onSent(bytes));
    this.#pieces = new PieceAssembler(server.parts.environment.crc32, server.parts.options.frameBytesMax);
    this.#channel = network.open(client.machine, server.machine);
    const isOver = (): boolean => this.#isClosed || !isAccepted();
    this.#forth = new OrderedFlow({
      world,
      channel: this.#channel,
      isOver: () => this.#isClosed,
      receive: () => this.#receive(),
    });
    const channel = network.open(server.machine, client.machine);
    this.#back = new OrderedFlow({ world, channel, isOver, receive: () => 'taken' });
  }

  /** Messages of one turn of the event loop share a frame. */
  writeSoon(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    void resolved.then(() => {
      this.#isDue = false;
      this.#write();
    });
  }

  /** @param error is undefined if the process is gone */
  close(error: LogboomError | undefined): void {
    this.#isClosed = true;
    this.#channel.close();
    if (error !== undefined) this.sender.end(error);
  }

  #write(): void {
    if (this.#isClosed) return;
    const { server, isAccepted } = this.#parts;
    for (const frame of this.sender.take())
      this.#send(this.#forth, frame, server, (arrived) => isAccepted() && this.#handOn(arrived));
  }

  #send(flow: OrderedFlow, { chunks }: EncodedFrame, to: LinkEnd, take: (frame: LinkFrame) => void): void {
    const { clock, environment, options } = to.parts;
    const bytes = Buffer.concat(chunks);
    const read = (): void => new FrameAssembler(environment.crc32, options.frameBytesMax).push(bytes).forEach(take);
    flow.send(bytes.length, () => clock.inProcess(() => to.isRunning && read()));
  }

  #receive(): 'taken' | 'ignored' | 'refused' {
    const { server, isAccepted, onRefused } = this.#parts;
    if (!server.parts.fabric.hasPower(server.machine)) return 'ignored';
    if (isAccepted()) return 'taken';
    onRefused();
    return 'refused';
  }

  #handOn(frame: LinkFrame): void {
    const { client, server, from } = this.#parts;
    if (frame.kind === FrameKind.messages) return server.take(from, decodeMessages(frame));
    if (frame.kind === FrameKind.mark) {
      return this.#send(this.#back, answerMark(server.parts.environment), client, (answer) => {
        this.sender.onMarkAnswered(answer);
        this.#write();
      });
    }
    const joined = this.#pieces.push(frame);
    if (joined?.answerId !== undefined) server.expectedAnswers.get(joined.answerId)?.(joined.frame.body);
    else if (joined !== undefined) this.#handOn(joined.frame);
  }
}
