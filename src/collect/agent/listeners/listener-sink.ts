/** Receives the output of a listener. Bodies go to the listener's source, and drops are reported to the ledger. */
import { isLogboomError, type LogboomError, type Reason } from '../../../lib/base/errors.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import { nodeClock } from '../../../lib/platform/node-clock.js';
import { LogRate } from '../../../lib/base/log-rate.js';
import { kernelDropCause } from '../../../services/protocols/syslog/syslog-listener.js';
import { MessageSource } from './message-source.js';
import type { Timer } from '../../../lib/base/ports/clock.js';
import type { Format } from '../../../services/ingest/format.js';
import type { MessageOutput } from '../../../services/protocols/common/fitting.js';
import type { ReceiverSink } from '../../../services/protocols/common/receiver.js';
import type { CollectorParts, PreparedPipeline } from '../common/parts.js';
import type { Labels, SourceHandle } from '../common/source.js';

export const receiverLimits = { bodyBytes: 16 * 2 ** 20, connections: 1024, receiveTimeoutMs: 60_000 };

/** Drops happen one datagram at a time, so they are aggregated over this period. Refusals are logged at the same rate. */
const reportMs = 10_000;

/** The protocols' own messages for these name settings of the server, which an agent does not have. */
const ownCauses: Partial<Record<Reason, string>> = {
  REQUEST_TOO_LARGE: `a window exceeds ${receiverLimits.bodyBytes} bytes: lower the sender's bulk_max_size`,
  QUEUE_FULL: `the listener has ${receiverLimits.connections} connections already`,
  DEADLINE_EXCEEDED: 'the sender was too slow to finish a message or window that it had begun',
};

const withheldCause = 'they may be the rest of a message that a mask or drop matches';

export class ListenerSink implements ReceiverSink {
  readonly bodyBytes = receiverLimits.bodyBytes;
  readonly #parts: CollectorParts;
  readonly #labels: Labels;
  readonly #source: MessageSource;
  /** The text of an error may quote a message, and the agent's log and the ledger leave the machine too. */
  readonly #masked: (text: string) => string;
  readonly #handle: SourceHandle;
  readonly #memory = new Semaphore(receiverLimits.bodyBytes);
  readonly #logRate = new LogRate(reportMs);
  /** The drops that are not yet in the ledger, by cause. */
  readonly #drops = new Map<string, { messages: number; bytes: number }>();
  #dropTimer: Timer | undefined;

  constructor(parts: CollectorParts, id: string, { name, topic, labels, redactor, source }: PreparedPipeline) {
    this.#parts = parts;
    this.#labels = { ...parts.labels, ...labels };
    this.#source = new MessageSource({
      id,
      pipeline: name,
      labels: this.#labels,
      bodyBytes: this.bodyBytes,
      redactor,
      hasAcknowledgements: source.type !== 'syslog',
    });
    this.#masked = (text) => redactor?.maskText(text) ?? text;
    this.#handle = parts.registry.add(this.#source, topic);
  }

  /** Aborts when nothing more will be stored. */
  get closed(): AbortSignal {
    return this.#source.closed;
  }

  get isMemoryAwaited(): boolean {
    return this.#memory.isAwaited;
  }

  reserve(bytes: number, signal: AbortSignal): Promise<() => void> {
    return this.#memory.acquire(bytes, signal);
  }

  async write<Options>(format: Format<Options, MessageOutput>, options: Options, body: Buffer): Promise<void> {
    const stored = this.#source.add(body.length, (out) => format.decode(body, out, options));
    this.#handle.wake();
    try {
      await stored;
    } catch (error) {
      if (!this.closed.aborted) this.refused(error);
      throw error;
    }
  }

  refused(error: unknown, peer?: string): void {
    const heldBack = this.#logRate.take(nodeClock.monotonicMs());
    if (heldBack === undefined) return;
    const details = isLogboomError(error)
      ? { cause: ownCauses[error.reason] ?? this.#masked(error.message) }
      : { error };
    this.#parts.logger.warn('a sender was refused', { source: this.#source.id, peer, ...details, heldBack });
  }

  dropped(messages: number, bytes: number, error: LogboomError): void {
    const isOwnQueue = error.reason === 'QUEUE_FULL' && error.message !== kernelDropCause;
    const cause = isOwnQueue ? 'listeners.queueBytes is full, and UDP cannot wait' : this.#masked(error.message);
    this.#countDrops(cause, messages, bytes);
  }

  withheld(bytes: number): void {
    this.#countDrops(withheldCause, 1, bytes);
  }

  async close(): Promise<void> {
    await this.#handle.remove();
    this.#reportDrops();
    this.#parts.registry.forget(this.#source.id);
  }

  #countDrops(cause: string, messages: number, bytes: number): void {
    const before = this.#drops.get(cause) ?? { messages: 0, bytes: 0 };
    this.#drops.set(cause, { messages: before.messages + messages, bytes: before.bytes + bytes });
    this.#dropTimer ??= nodeClock.setTimer(reportMs, () => this.#reportDrops());
  }

  #reportDrops(): void {
    const { registry, logger } = this.#parts;
    const source = this.#source.id;
    for (const [cause, { messages, bytes }] of this.#drops) {
      const detail = `${source}: ${messages} ${messages === 1 ? 'message' : 'messages'}: ${cause}`;
      registry.loss({ labels: this.#labels, cause: cause === withheldCause ? 'withheld' : 'dropped', bytes, detail });
      logger.warn('messages were dropped', { source, messages, cause });
    }
    this.#drops.clear();
    this.#dropTimer?.cancel();
    this.#dropTimer = undefined;
  }
}
