/**
 * Fluent Forward, the protocol of Fluentd and Fluent Bit. A message that asks for it is acknowledged when it is durable.
 * Most senders do not ask, and never send a message again. So after a failure the listener holds them back and retries.
 */
import { setMaxListeners } from 'node:events';
import { Semaphore } from '../../../../lib/async/semaphore.js';
import { formatAddress } from '../../../../lib/platform/listen.js';
import { shuttingDown } from '../../../../server/api/common/admission.js';
import { GrowingMemory } from '../../common/growing-memory.js';
import { persist } from '../../common/persist.js';
import { StallWatch } from '../../common/stall-watch.js';
import { TcpServer, type TcpConnection } from '../../common/tcp-server.js';
import { fluentFormat } from './format.js';
import { MessageReader, type Messages } from './message-reader.js';
import { SharedKey } from './shared-key.js';
import type { Socket } from 'node:net';
import type { LogboomError } from '../../../../lib/base/errors.js';
import type { ConfiguredIdentity } from '../../common/configured-identity.js';
import type { Listener, ListenerParts } from '../../common/listener.js';
import type { ReceiverParts } from '../../common/receiver.js';

const protocol = fluentFormat.name;
/** A draining listener reads on until a sender has been silent for this long. */
const quietMs = 100;
/** A sender that leaves this many bytes of acknowledgements unread gets no further ones. */
const unreadAckBytesMax = 64 * 1024;

export class FluentListener implements Listener {
  readonly #parts: ReceiverParts;
  readonly #identity: ConfiguredIdentity;
  readonly #sink: ListenerParts['sink'];
  readonly #sharedKey: SharedKey | undefined;
  readonly #tcp: TcpServer;
  readonly #overdraft = new Semaphore(1);
  readonly #draining = new AbortController();
  readonly #stopping = new AbortController();

  constructor(parts: ReceiverParts, identity: ConfiguredIdentity, { sink, environment, configuration }: ListenerParts) {
    const { sharedKeyFile } = configuration.fluent;
    this.#parts = parts;
    this.#identity = identity;
    this.#sink = sink;
    this.#sharedKey = sharedKeyFile === '' ? undefined : new SharedKey(environment, sharedKeyFile);
    setMaxListeners(0, this.#draining.signal, this.#stopping.signal);
    this.#tcp = new TcpServer(parts, protocol, (connection) => this.#serve(connection));
  }

  async run(): Promise<string> {
    await this.#sharedKey?.load();
    const { address, port } = await this.#tcp.listen();
    return `${this.#tcp.isTls ? 'tls' : 'tcp'}://${formatAddress(address, port)}`;
  }

  /** Reading gets half of the time, and storing the rest. */
  drain(): Promise<void> {
    this.#draining.abort();
    return this.#tcp.drain((connection) => connection.stopReading(quietMs, this.#parts.drainMs / 2));
  }

  stop(): void {
    this.#draining.abort();
    this.#stopping.abort();
    this.#tcp.stop();
  }

  /** One write is in flight at a time. Later messages wait in the socket, and so keep their order. */
  async #serve(connection: TcpConnection): Promise<void> {
    const { clock, sink } = this.#parts;
    const memory = new GrowingMemory({ sink, clock, overdraft: this.#overdraft });
    let isAdmitted = false;
    let isReading = false;
    let stall: LogboomError | undefined;
    const stallWatch = new StallWatch({ clock, isMemoryAwaited: () => isReading && sink.isMemoryAwaited }, (error) => {
      stall = error;
      connection.stopReading(0, 0);
    });
    const reader = new MessageReader({
      read: async (isInMessage) => {
        isReading = true;
        const chunk = await connection.read(isInMessage || !isAdmitted);
        isReading = false;
        if (stall !== undefined) throw stall;
        stallWatch.count(chunk?.length ?? 0);
        return chunk;
      },
      reserve: (bytes) =>
        persist(clock, this.#stopping.signal, () => memory.reserve(bytes)).then(() => stallWatch.start()),
    });
    // This is a function of its own, so that an idle connection keeps no reference to its last messages.
    const storeNext = async (): Promise<boolean> => {
      connection.restartTimeout();
      const messages = await reader.next(sink.bodyBytes);
      stallWatch.stop();
      if (messages !== undefined) await this.#store(messages, connection.socket);
      memory.release();
      return messages !== undefined;
    };
    try {
      isAdmitted = (await this.#sharedKey?.admit(connection.socket, reader)) ?? true;
      if (isAdmitted) while (await storeNext()) await sink.waitForRateLimit?.(this.#draining.signal);
    } finally {
      stallWatch.stop();
      memory.release();
    }
  }

  async #store({ bytes: body, ends }: Messages, socket: Socket): Promise<void> {
    const { clock, sink } = this.#parts;
    const request = {
      protocol,
      topic: this.#identity.topic,
      format: fluentFormat,
      options: undefined,
      body,
      isPaced: true,
    };
    let isStored = false;
    const fault = await persist(clock, this.#stopping.signal, async () => {
      const { report: acks } = await this.#sink.write(request, this.#identity.context);
      isStored = true;
      if (acks !== '' && socket.writable && socket.writableLength <= unreadAckBytesMax) socket.write(acks, 'latin1');
    });
    if (isStored) return;
    if (fault === undefined || ends.length === 1)
      return sink.dropped(ends.length, body.length, fault ?? shuttingDown());
    // Each message is tried alone, so that only the one at fault goes unacknowledged.
    for (const [place, end] of ends.entries()) {
      const bytes = body.subarray(ends[place - 1] ?? 0, end);
      await this.#store({ bytes, ends: [bytes.length] }, socket);
    }
  }
}
