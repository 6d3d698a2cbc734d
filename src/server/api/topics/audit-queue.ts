/** Stores events in one audit topic, in order and once, and tries again for as long as the node runs. */
import { setMaxListeners } from 'node:events';
import { orAborted } from '../../../lib/async/abort.js';
import { ifInTime } from '../../../lib/async/if-in-time.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { Counter } from '../../../lib/base/ports/metrics.js';
import { nextIdentity } from '../../../lib/base/ports/random.js';
import { isReceiptExpired } from '../common/append-ids.js';
import type { OwnRecord, OwnRecords, OwnTopics, RecordIds } from './own-topics.js';

export interface AuditQueueParts {
  readonly environment: Environment;
  readonly ownTopics: Pick<OwnTopics, 'append'>;
}

/** The caller waits this long for its record to be stored. After that, the attempts continue in the background. */
const callerTimeoutMs = 1000;
const attemptMs = 10_000;
const retryMs = 1000;
const waitingMax = { events: 10_000, characters: 2 ** 24 };

export class AuditQueue {
  readonly #topic: OwnRecords['topic'];
  readonly #parts: AuditQueueParts;
  readonly #failures: Counter;
  readonly #stopping = new AbortController();
  readonly #waiting: OwnRecord[] = [];
  #characters = 0;
  #sender: number | undefined;
  #storedCount = 0;
  #storing: Promise<void> | undefined;
  #isFailing = false;

  constructor(topic: OwnRecords['topic'], parts: AuditQueueParts) {
    this.#topic = topic;
    this.#parts = parts;
    // Every caller that waits listens to this signal.
    setMaxListeners(0, this.#stopping.signal);
    this.#failures = parts.environment.metrics.counter(
      'logboom_audit_failures_total',
      'Failed attempts to store events in an audit topic. They are tried again, or written to the log of the node.',
    );
  }

  add(event: { readonly action: string; readonly token: string }, timeMs: number): void {
    const { action, token } = event;
    const line = JSON.stringify({ time: new Date(timeMs).toISOString(), ...event });
    const isFull = this.#waiting.length >= waitingMax.events || this.#characters >= waitingMax.characters;
    if (isFull || this.#stopping.signal.aborted) return this.#reportMissing(line);
    this.#waiting.push({ line, attributes: { action, ...(token !== '' && { token }) } });
    this.#characters += line.length;
    if (this.#isFailing) this.#logWaiting(line);
    this.#storing ??= this.#store();
  }

  /** Waits briefly until the events are stored. It never rejects. */
  async settle(): Promise<void> {
    const storing = this.#storing;
    if (storing === undefined || this.#isFailing) return;
    const limit = { ms: callerTimeoutMs, signal: this.#stopping.signal };
    await ifInTime(this.#parts.environment.clock, limit, () => storing).catch(() => {});
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#storing;
  }

  async #store(): Promise<void> {
    const { clock, logger } = this.#parts.environment;
    const { signal } = this.#stopping;
    const topic = this.#topic;
    /** The time of the first attempt that may have stored the oldest waiting events. */
    let uncertainSinceMs: number | undefined;
    while (this.#waiting.length > 0 && !signal.aborted) {
      const records = this.#waiting.slice(0, 100);
      const sentMs = uncertainSinceMs ?? Math.floor(clock.wallMs());
      const ids = this.#ids(sentMs, uncertainSinceMs !== undefined);
      let error: unknown = 'no answer';
      const isStored = await ifInTime(clock, { ms: attemptMs, signal }, (limited) =>
        orAborted(this.#parts.ownTopics.append({ topic, records }, ids, limited), limited).then(
          () => true,
          (failure: unknown) => void (error = failure),
        ),
      ).catch(() => false);
      uncertainSinceMs = isStored || isReceiptExpired(error) ? undefined : sentMs;
      if (isStored) {
        for (const { line } of this.#waiting.splice(0, records.length)) this.#characters -= line.length;
        this.#storedCount += records.length;
      } else {
        if (isReceiptExpired(error)) logger.warn(`events are sent again, and may be twice in ${topic}`, { error });
        this.#failures.add(1);
        if (!this.#isFailing && !signal.aborted) {
          logger.warn(`events cannot be stored in ${topic} now; they are tried again`, { error });
          for (const { line } of this.#waiting) this.#logWaiting(line);
        }
      }
      this.#isFailing = !isStored;
      if (!isStored) await sleep(clock, retryMs, signal);
    }
    for (const { line } of this.#waiting.splice(0)) this.#reportMissing(line);
    this.#storing = undefined;
  }

  #ids(sentMs: number, isRetry: boolean): RecordIds {
    const first = this.#storedCount;
    return (index) => {
      const sender = (this.#sender ??= nextIdentity(this.#parts.environment.random));
      return { sender, slot: 0, number: first + index, oldestOpen: 0, sentMs, isRetry };
    };
  }

  /** An event may wait for as long as an outage lasts, and a crash in that time would leave no trace of it. */
  #logWaiting(event: string): void {
    this.#parts.environment.logger.info(`an event waits to be stored in ${this.#topic}`, { event });
  }

  #reportMissing(event: string): void {
    this.#failures.add(1);
    this.#parts.environment.logger.warn(`an event is missing from ${this.#topic}; only this log has it`, { event });
  }
}
