import { randomBytes } from 'node:crypto';
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { Logger } from '../../../lib/base/ports/logger.js';
import type {
  SourceCheckpoint,
  Labels,
  Loss,
  RecordOutput,
  AgentSource,
  SourceStatus,
  SliceOutcome,
} from '../common/source.js';
import type { StateFiles } from '../common/state-files.js';
import { Spool, type SpooledEntry } from './spool.js';

/** The totals for each cause of loss. */
export type LossTotals = Readonly<Record<string, { readonly count: number; readonly bytes: number }>>;

export interface LedgerStatus {
  readonly losses: LossTotals;
  /** The number of entries that the ledger's topic does not have yet. */
  readonly spooledEntries: number;
  /** The number of entries that did not fit into the spool, and were summed by cause and topic. */
  readonly overflowedEntries: number;
  readonly problem: string | undefined;
}

/** One or more losses with the same cause and source. `bytes` is their sum, and the other fields describe the first. */
export interface CountedLoss extends Loss {
  readonly count: number;
}

export interface LedgerOptions {
  readonly files: StateFiles;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly identity: string;
  readonly labels: Labels;
  /** Signals that the ledger has entries to read. */
  readonly wake: () => void;
}

const spoolBytesMax = 4 * 1024 * 1024;
/** Marked records can be found without the ledger, so they must not crowd out the gaps. */
const markedBytesMax = spoolBytesMax / 2;
const detailLengthMax = 1000;
/** How long a batch waits for the ledger's topic when the spool cannot be written. */
const acknowledgementMsMax = 2000;

/** Whether the record is stored, with an attribute that says what is wrong with it. */
export const isMarkedOnRecord = (cause: Loss['cause']): boolean =>
  cause === 'cut' || cause === 'unparsed' || cause === 'repeated';

export function withLosses(totals: LossTotals, losses: readonly CountedLoss[]): LossTotals {
  const sums = { ...totals };
  for (const { cause, count, bytes } of losses)
    sums[cause] = { count: (sums[cause]?.count ?? 0) + count, bytes: (sums[cause]?.bytes ?? 0) + bytes };
  return sums;
}

/** The loss ledger. To delivery it is one more source, whose checkpoint is the id of an entry. */
export class Ledger implements AgentSource {
  readonly id = 'ledger';
  /** The promise of the latest `add`, which covers the earlier entries too. */
  lastAdded: Promise<void> | undefined;
  readonly #options: LedgerOptions;
  readonly #spool: Spool;
  readonly #run = randomBytes(6).toString('hex');
  readonly #labelsByCause = new Map<string, Labels>();
  #number = 0;
  /** The number of entries at the head of the spool that are in flight. */
  #readCount = 0;
  #checkpoint: SourceCheckpoint = new Map();
  #totals: LossTotals = {};
  #overflowedEntries = 0;
  #isOverflowing = false;
  /** These callers wait for the acknowledgement of entries that could not be written to the disk. */
  readonly #waiters = new Set<{ readonly last: SpooledEntry; readonly resolve: () => void }>();
  #isTopicSilent = false;

  static async open(options: LedgerOptions): Promise<Ledger> {
    const ledger = new Ledger(options);
    await ledger.#spool.load();
    return ledger;
  }

  private constructor(options: LedgerOptions) {
    this.#options = options;
    this.#spool = new Spool(options.files, options.logger);
  }

  /**
   * Resolves when the entries are on the disk or acknowledged. If both fail it resolves anyway, so that collection
   * continues.
   */
  add(losses: readonly CountedLoss[], source?: string, topic?: string): Promise<void> {
    const time = new Date(this.#options.clock.wallMs()).toISOString();
    this.#totals = withLosses(this.#totals, losses);
    for (const { cause, count, bytes, file, offset, detail, labels } of losses) {
      if (this.#spool.bytes < (isMarkedOnRecord(cause) ? markedBytesMax : spoolBytesMax)) {
        const shortDetail = detail?.slice(0, detailLengthMax);
        this.#append({ time, cause, source, topic, count, bytes, file, offset, detail: shortDetail, labels });
        continue;
      }
      if (!this.#isOverflowing)
        this.#options.logger.warn('the spool of the loss ledger is full; further losses are recorded only as totals');
      this.#isOverflowing = true;
      this.#overflowedEntries += 1;
      this.#spool.addOverflow({ cause, topic, time, count, bytes });
    }
    this.#options.wake();
    this.lastAdded = this.#spool.save().then((isSaved) => (isSaved ? undefined : this.#acknowledged()));
    return this.lastAdded;
  }

  summary(): LedgerStatus {
    const { entries, problem } = this.#spool;
    const counts = { spooledEntries: entries.length, overflowedEntries: this.#overflowedEntries };
    return { losses: this.#totals, ...counts, problem: problem.text };
  }

  restore(saved: SourceCheckpoint): Promise<void> {
    this.stored(saved);
    this.#readCount = 0;
    this.#checkpoint = saved;
    return Promise.resolve();
  }

  read(out: RecordOutput): Promise<SliceOutcome> {
    const { entries } = this.#spool;
    let last: SpooledEntry | undefined;
    for (; this.#readCount < entries.length && !out.isFull; this.#readCount += 1) {
      const entry = entries[this.#readCount] as SpooledEntry;
      const value = Buffer.from(entry.line);
      out.write(this.#labelsOf(entry.cause), value, 0, value.length);
      last = entry;
    }
    if (last !== undefined) this.#checkpoint = new Map([['last', Buffer.from(last.id)]]);
    return Promise.resolve(this.#readCount < entries.length ? 'more' : 'idle');
  }

  checkpoint(): SourceCheckpoint {
    return this.#checkpoint;
  }

  stored(checkpoint: SourceCheckpoint): void {
    const droppedCount = this.#spool.dropThrough(checkpoint.get('last')?.toString());
    this.#readCount -= droppedCount;
    if (droppedCount > 0) this.#isTopicSilent = false;
    for (const { last, resolve } of this.#waiters) if (!this.#spool.entries.includes(last)) resolve();
    if (this.#spool.bytes < markedBytesMax / 2) this.#endOverflow();
  }

  status(): SourceStatus {
    return { pipeline: '', labels: this.#options.labels, unreadBytes: this.#spool.bytes };
  }

  close(): Promise<void> {
    return this.#spool.close();
  }

  #append(fields: { readonly cause: string; readonly [name: string]: unknown }): void {
    this.#number += 1;
    const id = `${this.#run}-${this.#number}`;
    this.#spool.add({
      id,
      cause: fields.cause,
      line: JSON.stringify({ ...fields, agent: this.#options.identity, id }),
    });
  }

  #endOverflow(): void {
    this.#isOverflowing = false;
    const sums = this.#spool.takeOverflow();
    if (sums.length === 0) return;
    for (const { time, ...sum } of sums)
      this.#append({ time, ...sum, overflow: true, detail: 'the spool was full; this is the sum of what did not fit' });
    this.#options.wake();
    void this.#spool.save();
  }

  /** After one timeout, callers stop waiting until the topic responds again. */
  async #acknowledged(): Promise<void> {
    const last = this.#spool.entries.at(-1);
    if (last === undefined || this.#isTopicSilent) return;
    const waiter = { last, resolve: (): void => {} };
    const timer = this.#options.clock.setTimer(acknowledgementMsMax, () => {
      this.#isTopicSilent = true;
      waiter.resolve();
    });
    this.#waiters.add(waiter);
    await new Promise<void>((resolve) => (waiter.resolve = resolve));
    this.#waiters.delete(waiter);
    timer.cancel();
  }

  #labelsOf(cause: string): Labels {
    const labels = this.#labelsByCause.get(cause) ?? { ...this.#options.labels, cause };
    this.#labelsByCause.set(cause, labels);
    return labels;
  }
}
