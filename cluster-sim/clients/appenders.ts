/** Clients that write: producers with numbers, which repeat what was not answered, and appenders on a condition. */
import { isLogboomError } from '../../src/lib/base/errors.js';
import type { AppendConditions } from '../../src/core/streams/index.js';
import type { StreamPlan } from '../plan.js';
import { Client, type ClientParts } from './client.js';
import type { StreamOperation } from './history.js';
import { batchOf, type Batch } from './node-calls.js';

export interface AppenderParts extends ClientParts {
  /** Index in the plan. */
  readonly stream: number;
  /** Mean time between two appends. */
  readonly intervalMs: number;
}

abstract class Appender extends Client {
  protected readonly streamIndex: number;
  protected readonly stream: StreamPlan;
  readonly #intervalMs: number;
  #issued = 0;

  constructor(parts: AppenderParts) {
    super(parts);
    this.streamIndex = parts.stream;
    this.stream = parts.cluster.plan.streams[parts.stream] as StreamPlan;
    this.#intervalMs = parts.intervalMs;
  }

  protected interval(): Promise<void> {
    const isSteady = this.cluster.plan.profile === 'calm' || this.cluster.plan.balancing !== undefined;
    return this.sleep(isSteady ? this.#intervalMs : this.random.exponential(this.#intervalMs));
  }

  /** Values that no other append of the run has. */
  protected newValues(): string[] {
    const { recordsMax, recordBytesMax } = this.cluster.plan.clients;
    const count = this.random.integer(1, recordsMax);
    const values: string[] = [];
    while (values.length < count) {
      this.#issued += 1;
      const isFixed = recordBytesMax === 0 || this.cluster.plan.balancing !== undefined;
      const filler = '.'.repeat(isFixed ? recordBytesMax : this.random.integer(0, recordBytesMax));
      values.push(`${this.kind}-${this.id}-${this.#issued}-${filler}`);
    }
    this.books.issued(values);
    return values;
  }

  protected batch(values: readonly string[]): Batch {
    return batchOf(values, this.random.chance(0.2));
  }

  protected acknowledged(operation: StreamOperation, epoch: number, firstSeq: number, values: readonly string[]): void {
    this.history.returned(operation, { type: 'appended', epoch, firstSeq });
    this.books.acknowledged(this.streamIndex, epoch, firstSeq, values);
    this.cluster.count('appends acknowledged');
  }
}

/** Numbers its records, and sends each batch until it knows where it is stored: at most once, whatever happens. */
export class Producer extends Appender {
  #nextNumber = 0;
  /** Of streams that may be deleted: the life of the stream in which the numbers count. */
  #streamEpoch: number | undefined;

  protected async work(): Promise<void> {
    await this.interval();
    if (this.stream.mayBeDeleted && this.#streamEpoch === undefined) await this.#beginLife();
    if (this.stream.mayBeDeleted && this.#streamEpoch === undefined) return;
    const values = this.newValues();
    const batch = this.batch(values);
    const expectedEpoch = this.#streamEpoch;
    const call = { type: 'append', count: values.length, expectedNextSeq: undefined, expectedEpoch } as const;
    const operation = this.history.invoke(this.id, this.streamIndex, call);
    const identity = this.identify(this.#nextNumber);
    let isUnknown = false;
    for (let attempt = 0; this.isRunning; attempt += 1) {
      const conditions = { ...identity(isUnknown), expectedEpoch };
      try {
        const result = await this.callLeader(
          this.stream,
          (node) => node.append(this.stream, batch, conditions),
          operation,
        );
        if (result.repeated) this.cluster.count('repeats answered with the original position');
        if (attempt > 0) this.cluster.count('appends retried');
        this.acknowledged(operation, result.streamEpoch, result.firstSeq, values);
        this.#nextNumber += values.length;
        return;
      } catch (error) {
        isUnknown ||= !this.hadNoEffect(error);
        if (this.#isOver(error, values.length)) {
          if (!isUnknown) this.history.refused(operation);
          return;
        }
        if (!this.isExpected(error)) throw error;
        await this.pause(Math.min(2000, 50 * 2 ** Math.min(attempt, 6)));
      }
    }
  }

  /** Returns what makes the attempts of the next batch recognizable. */
  protected identify(firstRecordNumber: number): (isRetry: boolean) => AppendConditions {
    return () => ({ producer: { id: `${this.kind}-${this.id}`, epoch: 0, firstRecordNumber } });
  }

  /** Whether the batch is not to be sent any more: its stream, or what retention has left of it, is gone. */
  #isOver(error: unknown, count: number): boolean {
    if (
      this.stream.mayBeDeleted &&
      (isLogboomError(error, 'STREAM_NOT_FOUND') || isLogboomError(error, 'STREAM_EPOCH_MISMATCH'))
    ) {
      this.#streamEpoch = undefined;
      return true;
    }
    const hasRetention = this.stream.retentionBytes > 0 || this.stream.retentionAgeMs > 0;
    if (!hasRetention || !isLogboomError(error, 'PRODUCER_OVERLAP')) return false;
    // Stored by an attempt without answer, and deleted since: the numbers go on behind it.
    const next = Number(error.facts['next_record_number']);
    const isOfThis = next === this.#nextNumber + count;
    this.cluster.verdict.require(
      isOfThis,
      'clients-are-answered-as-documented',
      () =>
        `${this.name}: records ${this.#nextNumber} to ${this.#nextNumber + count - 1} overlap, and the next is ${next}`,
    );
    this.#nextNumber = next;
    return true;
  }

  async #beginLife(): Promise<void> {
    const view = await this.callLeader(this.stream, (node) => node.getStream(this.stream));
    this.#streamEpoch = view?.epoch;
    this.#nextNumber = 0;
  }
}

/** Stands for a node's sink, which the simulator does not run: it repeats a batch under an append id, and is no producer. */
export class RetryingNode extends Producer {
  #number = 0;

  protected override identify(): (isRetry: boolean) => AppendConditions {
    const number = ++this.#number;
    const sentMs = Math.floor(this.cluster.world.nowMs) + 1;
    return (isRetry) => ({ id: { sender: this.id, slot: number % 3, number, oldestOpen: number, sentMs, isRetry } });
  }
}

/** Appends only where it believes the stream to end; after an unknown outcome it looks, and goes on from there. */
export class ConditionalAppender extends Appender {
  #view: { readonly epoch: number; readonly nextSeq: number } | undefined;

  protected async work(): Promise<void> {
    await this.interval();
    this.#view ??= await this.#look();
    if (this.#view === undefined) return;
    const { epoch, nextSeq } = this.#view;
    this.#view = undefined;
    const values = this.newValues();
    const batch = this.batch(values);
    const conditions = { expectedNextSeq: nextSeq, expectedEpoch: epoch };
    const operation = this.history.invoke(this.id, this.streamIndex, {
      type: 'append',
      count: values.length,
      ...conditions,
    });
    try {
      const result = await this.callLeader(
        this.stream,
        (node) => node.append(this.stream, batch, conditions),
        operation,
      );
      this.acknowledged(operation, result.streamEpoch, result.firstSeq, values);
      this.#view = { epoch, nextSeq: nextSeq + values.length };
    } catch (error) {
      if (isLogboomError(error, 'SEQ_MISMATCH')) {
        this.history.returned(operation, { type: 'seq-mismatch', nextSeq: Number(error.facts['next_seq']) });
        this.cluster.count('conditional appends refused');
        return;
      }
      if (this.hadNoEffect(error)) this.history.refused(operation);
      throw error;
    }
  }

  async #look(): Promise<{ epoch: number; nextSeq: number } | undefined> {
    const view = await this.callLeader(this.stream, (node) => node.getStream(this.stream));
    return view && { epoch: view.epoch, nextSeq: view.nextSeq };
  }
}
