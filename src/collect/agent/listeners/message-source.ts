/**
 * Presents the bodies that a listener received as a source. Bodies cannot be reread, so each is kept until the server
 * has stored it. The checkpoint records that progress, so a retry stores nothing twice.
 */
import { randomUUID } from 'node:crypto';
import { assert } from '../../../lib/base/assert.js';
import { LogboomError } from '../../../lib/base/errors.js';
import { MessageRecords, redacted, writeRecord, type MessageRecord } from './message-records.js';
import type { MessageOutput } from '../../../services/protocols/common/fitting.js';
import type { Redactor } from '../../../server/pipelines/redactor.js';
import type {
  SourceCheckpoint,
  Labels,
  SourceRecordLimits,
  RecordOutput,
  AgentSource,
  SourceStatus,
  SliceOutcome,
} from '../common/source.js';

export interface MessageSourceOptions {
  readonly id: string;
  readonly pipeline: string;
  readonly labels: Labels;
  readonly bodyBytes: number;
  readonly redactor?: Redactor | undefined;
  /** Whether senders repeat what a crash has lost. */
  readonly hasAcknowledgements: boolean;
}

interface Body {
  /** Bodies are numbered from 0 in order of arrival. */
  readonly number: number;
  readonly bytes: number;
  /** Must produce the same number of records each time. */
  readonly decode: (out: MessageOutput) => void;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

/** The position of the next record. */
interface Position {
  readonly body: number;
  readonly record: number;
}

const positionKey = 'position';
const crashDetail = 'the agent did not stop in order, so any messages that it had received and not stored are lost';

const isBefore = (left: Position, right: Position): boolean =>
  (left.body - right.body || left.record - right.record) < 0;

export class MessageSource implements AgentSource {
  readonly id: string;
  /** Aborts when delivery has closed the source. */
  readonly closed: AbortSignal;
  readonly #closing = new AbortController();
  readonly #options: MessageSourceOptions;
  /** Distinguishes this source's checkpoints from those of earlier listeners at the same address. */
  readonly #run = randomUUID();
  /** The bodies that are not stored yet, by number. The listener limits their total size. */
  readonly #bodies = new Map<number, Body>();
  #received = 0;
  #stored: Position = { body: 0, record: 0 };
  #next = this.#stored;
  /** The decoded records of the body at `#next`. */
  #records: MessageRecord[] | undefined;
  #output: MessageRecords | undefined;
  #checkpoint: SourceCheckpoint = new Map();
  #hasBeenRead = false;

  constructor(options: MessageSourceOptions) {
    this.id = options.id;
    this.closed = this.#closing.signal;
    this.#options = options;
  }

  /** Resolves when the records of the body are stored. */
  add(bytes: number, decode: Body['decode']): Promise<void> {
    return new Promise((resolve, reject) => {
      this.closed.throwIfAborted();
      const number = this.#received++;
      this.#bodies.set(number, { number, bytes, decode, resolve, reject });
    });
  }

  restore(saved: SourceCheckpoint, limits: SourceRecordLimits): Promise<void> {
    // The server may have stored more than it could acknowledge.
    this.stored(saved);
    this.#output = new MessageRecords(this.#options.labels, limits, this.#options.bodyBytes);
    this.#records = undefined;
    this.#next = this.#stored;
    this.#checkpoint = saved;
    return Promise.resolve();
  }

  read(out: RecordOutput): Promise<SliceOutcome> {
    if (!this.#options.hasAcknowledgements) this.#markRun(out);
    let { body: number, record: index } = this.#next;
    for (let body; !out.isFull && (body = this.#bodies.get(number)) !== undefined;) {
      const records = (this.#records ??= this.#decode(body));
      for (let record; !out.isFull && (record = records[index]) !== undefined; index += 1)
        writeRecord(record, this.id, out);
      if (index < records.length) break;
      [number, index, this.#records] = [number + 1, 0, undefined];
    }
    if (number !== this.#next.body || index !== this.#next.record) this.#moveTo({ body: number, record: index });
    return Promise.resolve(this.#bodies.has(number) ? 'more' : 'idle');
  }

  checkpoint(): SourceCheckpoint {
    return this.#checkpoint;
  }

  stored(checkpoint: SourceCheckpoint): void {
    const [run, ...numbers] = checkpoint.get(positionKey)?.toString().split(' ') ?? [];
    const [body = 0, record = 0] = numbers.map(Number);
    if (run !== this.#run || !isBefore(this.#stored, { body, record })) return;
    this.#stored = { body, record };
    for (const { number, resolve } of this.#bodies.values()) {
      if (number >= body) break;
      this.#bodies.delete(number);
      resolve();
    }
  }

  status(): SourceStatus {
    const { pipeline, labels } = this.#options;
    let unreadBytes = 0;
    for (const { number, bytes } of this.#bodies.values()) if (number >= this.#next.body) unreadBytes += bytes;
    return { pipeline, labels, unreadBytes };
  }

  close(): Promise<void> {
    this.#closing.abort(new LogboomError('SHUTTING_DOWN', 'the listener stopped before they could be stored'));
    for (const { reject } of this.#bodies.values()) reject(this.closed.reason);
    this.#bodies.clear();
    return Promise.resolve();
  }

  /** A listener that stops in order deletes its checkpoint, so one of another run shows a crash. */
  #markRun(out: RecordOutput): void {
    const position = this.#checkpoint.get(positionKey)?.toString();
    if (position?.startsWith(this.#run) === true) return;
    if (position !== undefined && !this.#hasBeenRead)
      out.loss({ labels: this.#options.labels, cause: 'dropped', bytes: 0, detail: `${this.id}: ${crashDetail}` });
    this.#hasBeenRead = true;
    this.#moveTo(this.#next);
  }

  /** A body that is unusable as a whole is refused, and has no records. */
  #decode({ decode, reject }: Body): MessageRecord[] {
    const output = this.#output;
    assert(output !== undefined, () => `${this.id} was read before it was restored`);
    try {
      decode(output);
      const { redactor, labels } = this.#options;
      const records = output.take();
      return redactor ? records.flatMap((record) => redacted(record, redactor, labels) ?? []) : records;
    } catch (error) {
      output.take();
      reject(error);
      return [];
    }
  }

  #moveTo(position: Position): void {
    this.#next = position;
    this.#checkpoint = new Map([[positionKey, Buffer.from(`${this.#run} ${position.body} ${position.record}`)]]);
  }
}
