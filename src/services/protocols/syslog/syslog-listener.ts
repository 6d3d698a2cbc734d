/** Syslog over UDP, TCP and TLS. The protocol has no acknowledgement, so the only way to refuse without loss is not to read. */
import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import type { AddressInfo } from 'node:net';
import { LogboomError } from '../../../lib/base/errors.js';
import { mib } from '../../../lib/base/units.js';
import { formatAddress, listenError } from '../../../lib/platform/listen.js';
import { emptyKernelQueue, peerName, TcpServer, type TcpConnection } from '../common/tcp-server.js';
import { entryOverheadBytesMax, syslogFormat, type SyslogEntry } from './format.js';
import { SyslogFramer, withoutTrailer } from './framing.js';
import { MessageQueue } from './message-queue.js';
import type { Timer } from '../../../lib/base/ports/clock.js';
import type { Listener } from '../common/listener.js';
import type { ReceiverParts } from '../common/receiver.js';

export interface SyslogOptions {
  /** `auto` enables UDP unless TCP uses TLS. */
  readonly udp: boolean | 'auto';
  readonly timeZone: string;
  readonly messageBytes: number;
  readonly queueBytes: number;
  readonly newFilter?: ((store: (entry: SyslogEntry) => void) => ConnectionFilter) | undefined;
}

/** Sees the messages of one connection in order, and may join them or leave them out. */
export interface ConnectionFilter {
  /** The message is valid only during the call. */
  push(entry: SyslogEntry, wasCounted: boolean): void;
  /** All messages that have arrived were pushed. */
  idle(): void;
  end(wasCut: boolean): void;
}

/** During a drain, a sender that has been silent for this long is assumed to have nothing more in flight. */
const quietMs = 100;
/** The kernel drops only while datagrams wait, so its count is read this long after one has arrived. */
const countDropsMs = 1000;
export const kernelDropCause =
  "the kernel's buffer for UDP was full; raise net.core.rmem_max to 4 MiB, or send over TCP";

export class SyslogListener implements Listener {
  readonly #parts: ReceiverParts;
  readonly #options: SyslogOptions;
  readonly #tcp: TcpServer;
  readonly #queue: MessageQueue;
  readonly #messageBytes: number;
  /** TCP senders wait once the queue has this many bytes. The rest of the queue is for UDP, which cannot wait. */
  readonly #holdBytes: number;
  readonly #queueFull: LogboomError;
  /** Each function stores what one connection still holds. */
  readonly #enders = new Set<(wasCut: boolean) => void>();
  /**
   * Once this aborts, messages that were read are stored without waiting for a rate limit, because no sender would send
   * them again.
   */
  readonly #draining = new AbortController();
  #udp: Socket | undefined;
  #datagrams = 0;
  #newDrops: (() => Promise<number>) | undefined;
  #dropTimer: Timer | undefined;

  constructor(parts: ReceiverParts, options: SyslogOptions) {
    const { clock, sink } = parts;
    const { messageBytes, queueBytes, timeZone } = options;
    const bodyBytes = Math.min(sink.bodyBytes, Math.max(mib, messageBytes + entryOverheadBytesMax));
    this.#parts = parts;
    this.#options = options;
    this.#messageBytes = Math.min(messageBytes, bodyBytes - entryOverheadBytesMax);
    this.#holdBytes = Math.min(2 * mib, queueBytes / 2);
    this.#queueFull = new LogboomError('QUEUE_FULL', `syslog.queueBytes (${queueBytes}) is full, and UDP cannot wait`);
    this.#tcp = new TcpServer(parts, 'syslog', (connection) => this.#serve(connection));
    this.#queue = new MessageQueue({
      clock,
      bodyBytes,
      write: (body) => sink.write(syslogFormat, { timeZone, nowMs: clock.wallMs() }, body),
      waitForRateLimit: () => sink.waitForRateLimit?.(this.#draining.signal),
      onDropped: (messages, bytes, error) => sink.dropped(messages, bytes, error),
    });
  }

  async run(): Promise<string> {
    const { udp } = this.#options;
    const { isTls } = this.#tcp;
    const address = await this.#tcp.listen();
    const hasUdp = udp === 'auto' ? !isTls : udp;
    if (hasUdp) this.#newDrops = await countingDrops(address, () => this.#bind(address));
    return `${hasUdp ? 'udp+' : ''}${isTls ? 'tls' : 'tcp'}://${formatAddress(address.address, address.port)}`;
  }

  async drain(): Promise<void> {
    this.#draining.abort();
    // Reading gets half of the time. The rest is for accepting queued connections, whose senders will not send again,
    // and for storing the messages.
    const readMs = this.#parts.drainMs / 2;
    const tcp = this.#tcp.drain((connection) => {
      // Senders notice this end of the connection, and keep further messages for the next one.
      connection.socket.end();
      connection.stopReading(quietMs, readMs);
    }, readMs / 2);
    await emptyKernelQueue(() => this.#datagrams, this.#parts.clock, readMs);
    await this.#reportKernelDrops();
    this.#closeUdp();
    await tcp;
    while (this.#queue.bytes > 0) await this.#queue.shrunk();
  }

  stop(): void {
    this.#draining.abort();
    this.#queue.stop(new LogboomError('SHUTTING_DOWN', 'the listener stopped before they could be stored'));
    // The framers' unfinished messages are counted now, while the sink still accepts reports.
    for (const end of this.#enders) end(true);
    this.#tcp.stop();
    this.#closeUdp();
  }

  async #serve(connection: TcpConnection): Promise<void> {
    const queue = this.#queue;
    const { clock } = this.#parts;
    const { peer } = connection;
    const filter = this.#options.newFilter?.((entry) => queue.add(entry));
    const framer: SyslogFramer = new SyslogFramer(this.#messageBytes, (message, missingBytes, isUnfinished) => {
      const entry = { message, missingBytes, isUnfinished, peer };
      if (filter) filter.push(entry, framer.wasCounted);
      else queue.add(entry);
    });
    const end = (wasCut: boolean): void => {
      framer.end(wasCut);
      filter?.end(wasCut);
    };
    this.#enders.add(end);
    try {
      for (;;) {
        const startedMs = clock.monotonicMs();
        const chunk = await connection.read(framer.isAwaiting, framer.pauseMs);
        if (chunk === undefined) break;
        // Any time beyond the pause was a stall of this process, and says nothing about the sender.
        const waitedMs = Math.min(clock.monotonicMs() - startedMs, framer.pauseMs);
        while (queue.bytes >= this.#holdBytes) await queue.shrunk();
        if (chunk.length === 0 ? framer.pause() : framer.push(chunk, waitedMs)) connection.restartTimeout();
        filter?.idle();
      }
    } finally {
      const wasCut = !connection.hasEndedFreely;
      // The connection keeps counting against ingest.connections while it waits. Otherwise the final frames of closed
      // connections could fill the memory.
      while (framer.isInFrame && queue.bytes >= this.#holdBytes) await queue.shrunk();
      end(wasCut);
      this.#enders.delete(end);
    }
  }

  async #bind({ address, family, port }: AddressInfo): Promise<void> {
    const socket = createSocket(family === 'IPv6' ? 'udp6' : 'udp4');
    this.#udp = socket;
    socket.on('message', (datagram, sender) => this.#onDatagram(withoutTrailer(datagram), peerName(sender.address)));
    try {
      await once(socket.bind({ address, port }), 'listening');
    } catch (error) {
      throw listenError(error, `${formatAddress(address, port)} (UDP)`, 'syslog.port');
    }
    socket.on('error', (error) => this.#parts.sink.refused(error));
    try {
      socket.setRecvBufferSize(4 * mib);
    } catch {
      // Linux grants what net.core.rmem_max allows; other systems refuse, and keep their default.
    }
  }

  #onDatagram(whole: Buffer, peer: string): void {
    this.#datagrams += 1;
    this.#dropTimer ??= this.#parts.clock.setTimer(countDropsMs, () => {
      this.#dropTimer = undefined;
      void this.#reportKernelDrops();
    });
    if (whole.length === 0) return;
    if (this.#queue.bytes >= this.#options.queueBytes)
      return this.#parts.sink.dropped(1, whole.length, this.#queueFull);
    const message = whole.subarray(0, this.#messageBytes);
    this.#queue.add({ message, missingBytes: whole.length - message.length, peer });
  }

  /** The size of these messages is unknown. */
  async #reportKernelDrops(): Promise<void> {
    const count = (await this.#newDrops?.()) ?? 0;
    if (count > 0) this.#parts.sink.dropped(count, 0, new LogboomError('QUEUE_FULL', kernelDropCause));
  }

  #closeUdp(): void {
    this.#dropTimer?.cancel();
    this.#udp?.close();
    this.#udp = undefined;
  }
}

/**
 * Counts the datagrams that Linux has dropped because a socket's buffer was full. Other systems do not tell.
 *
 * Runs `bind`, and returns a function that gives the number of drops since its last call. Node.js hides the socket's
 * inode, so the socket is the one that has appeared on the port meanwhile.
 */
async function countingDrops(address: AddressInfo, bind: () => Promise<void>): Promise<() => Promise<number>> {
  const before = await dropsByInode(address);
  await bind();
  const inode = [...(await dropsByInode(address)).keys()].find((each) => !before.has(each));
  let counted = 0;
  return async () => {
    if (inode === undefined) return 0;
    const total = (await dropsByInode(address)).get(inode) ?? 0;
    const added = Math.max(0, total - counted);
    counted += added;
    return added;
  };
}

async function dropsByInode({ family, port }: AddressInfo): Promise<Map<string, number>> {
  const table = await readFile(family === 'IPv6' ? '/proc/net/udp6' : '/proc/net/udp', 'latin1').catch(() => '');
  const drops = new Map<string, number>();
  for (const line of table.split('\n')) {
    const { 1: local = '', 9: inode = '', 12: count } = line.trim().split(/\s+/);
    if (Number.parseInt(local.slice(-4), 16) === port) drops.set(inode, Number(count));
  }
  return drops;
}
