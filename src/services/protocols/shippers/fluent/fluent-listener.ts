/**
 * Fluent Forward, the protocol of Fluentd and Fluent Bit. A message that asks for it is acknowledged when it is durable.
 * Most senders do not ask, and never send a message again. So after a failure the listener holds them back and retries.
 */
import { createHash, randomBytes, timingSafeEqual } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import type { Socket } from 'node:net';
import { Packr } from 'msgpackr';
import { Semaphore } from '../../../../lib/async/semaphore.js';
import { isLogboomError, LogboomError } from '../../../../lib/base/errors.js';
import type { Environment } from '../../../../lib/base/ports/environment.js';
import { formatAddress } from '../../../../lib/platform/listen.js';
import { shuttingDown } from '../../../../server/api/for-protocols.js';
import { WatchedFiles } from '../../../../server/auth/watched-files.js';
import { GrowingMemory } from '../../common/growing-memory.js';
import { persist } from '../../common/persist.js';
import { StallWatch } from '../../common/stall-watch.js';
import { TcpServer, type TcpConnection } from '../../common/tcp-server.js';
import { fluentFormat, type ForwardOptions, type ForwardReport } from './format.js';
import { HeldLines } from './held-lines.js';
import { PackReader } from './message-pack.js';
import { MessageReader, type Messages } from './message-reader.js';
import { PartFiles } from './part-files.js';
import type { ConfiguredIdentity } from '../../common/configured-identity.js';
import type { Listener, ListenerParts } from '../../common/listener.js';
import type { ReceiverParts } from '../../common/receiver.js';

const protocol = fluentFormat.name;
/** A draining listener reads on until a sender has been silent for this long. */
const quietMs = 100;
/** After a refused message the listener reads on for at most this long, to store what its sender has sent meanwhile. */
const closingMs = 1000;
/** A sender that leaves this many bytes of acknowledgements unread gets no further ones. */
const unreadAckBytesMax = 64 * 1024;

export class FluentListener implements Listener {
  readonly #parts: ReceiverParts;
  readonly #identity: ConfiguredIdentity;
  readonly #sink: ListenerParts['sink'];
  readonly #sharedKey: SharedKey | undefined;
  readonly #tcp: TcpServer;
  readonly #held: HeldLines;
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
    const files = new PartFiles(environment, configuration.dataDir);
    this.#held = new HeldLines({ clock: parts.clock, files, store: this.#storeUnfinished.bind(this) });
    this.#tcp = new TcpServer(parts, protocol, (connection) => this.#serve(connection));
  }

  async run(): Promise<string> {
    await this.#sharedKey?.load();
    await this.#held.recover();
    const { address, port } = await this.#tcp.listen();
    return `${this.#tcp.isTls ? 'tls' : 'tcp'}://${formatAddress(address, port)}`;
  }

  /** Reading gets half of the time, and storing the rest. */
  async drain(): Promise<void> {
    this.#draining.abort();
    await this.#tcp.drain((connection) => connection.stopReading(quietMs, this.#parts.drainMs / 2));
    await this.#held.flush();
  }

  stop(): void {
    this.#draining.abort();
    this.#stopping.abort();
    this.#tcp.stop();
    // This ends their timers. The lines that have files are stored at the next start.
    void this.#held.flush();
  }

  /** One write is in flight at a time. Later messages wait in the socket, and so keep their order. */
  async #serve(connection: TcpConnection): Promise<void> {
    const { clock, sink } = this.#parts;
    const memory = new GrowingMemory({ sink, clock, overdraft: this.#overdraft });
    let isAdmitted = false;
    let isReading = false;
    let isClosing = false;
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
      const isRefused = messages !== undefined && !(await this.#store(messages, connection.socket));
      // The protocol has no refusal. A sender learns of it when the connection closes, or else waits for its timeout.
      if (isRefused && !isClosing) connection.stopReading(quietMs, closingMs);
      isClosing ||= isRefused;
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

  /** Returns false if a message was refused. */
  async #store(sent: Messages, socket: Socket): Promise<boolean> {
    const { bytes, ends, isJson } = sent;
    const { sink } = this.#parts;
    const taken = this.#held.takeFor(sent, socket, sink.bodyBytes - bytes.length);
    const body = taken.length === 0 ? bytes : Buffer.concat([...taken.map(({ messages }) => messages), bytes]);
    const outcome = await this.#write(body, {
      isFinal: false,
      hasFiles: taken.some(({ file }) => file !== undefined),
      json: isJson ? { start: body.length - bytes.length, ends } : undefined,
    });
    const { acks, openLines } = isLogboomError(outcome) ? { acks: '', openLines: taken } : outcome;
    if (taken.length + openLines.length > 0) await this.#held.replace(taken, openLines, socket, acks !== '');
    if (!isLogboomError(outcome)) {
      if (acks !== '' && socket.writable && socket.writableLength <= unreadAckBytesMax) socket.write(acks, 'latin1');
      return true;
    }
    if (ends.length === 1 || this.#stopping.signal.aborted) {
      sink.dropped(ends.length, bytes.length, outcome);
      return false;
    }
    // Each message is tried alone, so that only the one at fault goes unacknowledged.
    let areAllStored = true;
    for (const [place, end] of ends.entries()) {
      const one = bytes.subarray(ends[place - 1] ?? 0, end);
      if (!(await this.#store({ bytes: one, ends: [one.length], isJson: isJson === true }, socket)))
        areAllStored = false;
    }
    return areAllStored;
  }

  async #storeUnfinished(messages: Uint8Array, hasFile: boolean): Promise<boolean> {
    const outcome = await this.#write(messages, { isFinal: true });
    if (!isLogboomError(outcome)) return true;
    const hasStopped = outcome.reason === 'SHUTTING_DOWN';
    if (!hasStopped || !hasFile) this.#parts.sink.dropped(1, messages.length, outcome);
    return !hasStopped;
  }

  /** Retries until the body is stored, and returns the error if it never will be. */
  async #write(body: Uint8Array, given: Omit<ForwardOptions, 'lineBytesMax'>): Promise<ForwardReport | LogboomError> {
    const { records, bodyBytes } = this.#sink.limits;
    // A held line must fit into one body together with its next part.
    const options = { ...given, lineBytesMax: Math.min(records.recordBytesMax, bodyBytes / 2) };
    const holder = this.#identity;
    const request = { protocol, topic: holder.topic, format: fluentFormat, options, body, holder, isPaced: true };
    let report: ForwardReport | undefined;
    const fault = await persist(this.#parts.clock, this.#stopping.signal, async () => {
      ({ report } = await this.#sink.write(request, holder.context));
    });
    return report ?? fault ?? shuttingDown();
  }
}

const setting = 'fluent.sharedKeyFile';
const pingBytesMax = 4096;
/** Senders refuse a server that has their own host name, which a node on their machine would have. */
const serverName = 'logboom-server';
const packr = new Packr({ useRecords: false, variableMapSize: true });

/**
 * The handshake by which both sides prove that they know the shared key:
 *
 *     server   ["HELO", {nonce, auth, keepalive}]
 *     sender   ["PING", hostname, salt, digest, user, password]
 *     server   ["PONG", isAccepted, reason, hostname, digest]
 */
class SharedKey {
  readonly #file: WatchedFiles<string>;
  #key = '';

  constructor(environment: Environment, path: string) {
    const parse = ([bytes]: readonly Buffer[]): string => {
      const key = String(bytes).trim();
      if (key !== '') return key;
      throw new LogboomError('CONFIGURATION_INVALID', `${setting}: ${path} is empty`, {
        facts: { setting, file: path },
      });
    };
    this.#file = new WatchedFiles(environment, { what: 'fluent', files: [{ setting, path }], parse });
  }

  /** @throws LogboomError CONFIGURATION_INVALID */
  async load(): Promise<void> {
    this.#key = await this.#file.load();
  }

  /**
   * Returns false if the sender left without a message, as Fluentd's heartbeat does.
   *
   * @throws LogboomError TOKEN_MISSING, TOKEN_INVALID, and the errors of the reader
   */
  async admit(socket: Socket, messages: MessageReader): Promise<boolean> {
    const nonce = randomBytes(12).toString('base64');
    socket.write(packr.pack(['HELO', { nonce, auth: '', keepalive: true }]));
    const ping = await messages.next(pingBytesMax, 1).catch((error: unknown) => {
      throw isLogboomError(error, 'REQUEST_TOO_LARGE') ? noKey() : error;
    });
    if (ping === undefined) return false;
    const reader = new PackReader(ping.bytes);
    reader.next();
    const [type, hostname, salt, digest] = Array.from({ length: 4 }, () => reader.nextBytes());
    if (type?.toString() !== 'PING' || !hostname || !salt || !digest) throw noKey();
    this.#key = (await this.#file.reload()) ?? this.#key;
    const digestOf = (name: Buffer | string): string =>
      createHash('sha512').update(salt).update(name).update(nonce).update(this.#key).digest('hex');
    const expected = Buffer.from(digestOf(hostname));
    if (digest.length !== expected.length || !timingSafeEqual(digest, expected)) {
      const message = `the sender's shared key is not the one in ${setting}`;
      socket.write(packr.pack(['PONG', false, message, '', '']));
      throw new LogboomError('TOKEN_INVALID', message);
    }
    socket.write(packr.pack(['PONG', true, '', serverName, digestOf(serverName)]));
    return true;
  }
}

const noKey = (): LogboomError =>
  new LogboomError('TOKEN_MISSING', `the sender has no shared key: give it the one in ${setting}`);
