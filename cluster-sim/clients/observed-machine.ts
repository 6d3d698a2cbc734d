/** The streams state machine, with an ear at apply: what became of commands whose answer was lost. */
import { crc32 } from 'node:zlib';
import type { Lsn } from '../../src/lib/base/ids.js';
import type { StateTransaction } from '../../src/lib/base/state-machine.js';
import { decodeCommand } from '../../src/core/streams/commands/codec.js';
import { Keyspace } from '../../src/core/streams/format/keys.js';
import { StreamsStateMachine, type StreamsResult } from '../../src/core/streams/index.js';
import { ClearingWork } from '../../src/core/streams/state/clearing-work.js';
import type { AppliedEntry } from '../checkers/history-book.js';
import type { ClockChecker } from '../checkers/clock-checker.js';
import { DuplicateChecker } from '../checkers/duplicate-checker.js';
import { TimeChecker } from '../checkers/time-checker.js';
import type { Verdict } from '../checkers/verdict.js';
import { valuesOf } from './records.js';

/** With these sizes, a stream's few segments make several runs, and most descriptors are read from the store. */
export const tinySegmentTable = { runSegmentsMax: 4, segmentCacheBytes: 3000 };

/** Results of applied commands. All replicas answer the same, which the state hash checks: the first is kept. */
export class AppliedCommands {
  readonly #results = new Map<number, StreamsResult>();
  /** Of appends, by the value of their first record, where that is noted. */
  readonly #resultsByContent = new Map<string, StreamsResult>();
  readonly #lives = new Map<string, number>();
  readonly #appliedLsn = new Map<number, number>();
  /** By partition and LSN. */
  readonly #recordsChecksums = new Map<number, Map<number, number>>();
  readonly #times: TimeChecker;
  readonly #clocks: ClockChecker;
  readonly #duplicates: DuplicateChecker;

  constructor(verdict: Verdict, clocks: ClockChecker) {
    this.#clocks = clocks;
    this.#times = new TimeChecker(verdict);
    this.#duplicates = new DuplicateChecker(verdict);
  }

  isApplied(partitionId: number, lsn: number): boolean {
    return lsn <= (this.#appliedLsn.get(partitionId) ?? 0);
  }

  noteRecords(partitionId: number, lsn: number, pieces: readonly Uint8Array[]): void {
    let checksums = this.#recordsChecksums.get(partitionId);
    if (checksums === undefined) {
      checksums = new Map();
      this.#recordsChecksums.set(partitionId, checksums);
    }
    checksums.set(lsn, crc32(Buffer.concat(pieces)));
  }

  /** CRC-32 of the records value of an entry, as it was first applied; undefined when it has none. */
  recordsChecksum(partitionId: number, lsn: number): number | undefined {
    return this.#recordsChecksums.get(partitionId)?.get(lsn);
  }

  note(partitionId: number, lsn: number, command: Uint8Array, result: StreamsResult): void {
    if (this.isApplied(partitionId, lsn)) return;
    this.#appliedLsn.set(partitionId, lsn);
    this.#times.applied(partitionId, command, result);
    this.#clocks.applied(partitionId, command, result);
    this.#duplicates.applied(command, result);
    this.#results.set(AppliedCommands.keyOf(command), result);
    if (result.type !== 'stream-created' || !result.created) return;
    const { name } = result.stream;
    this.#lives.set(name, this.livesOf(name) + 1);
  }

  /** Undefined: not applied anywhere so far. */
  resultOf(commandKey: number): StreamsResult | undefined {
    return this.#results.get(commandKey);
  }

  /** How often a stream of that name came into being. */
  livesOf(name: string): number {
    return this.#lives.get(name) ?? 0;
  }

  noteContent(firstValue: string, result: StreamsResult): void {
    this.#resultsByContent.set(firstValue, result);
  }

  /** Undefined: not stored anywhere so far. */
  resultOfContent(firstValue: string | undefined): StreamsResult | undefined {
    return firstValue === undefined ? undefined : this.#resultsByContent.get(firstValue);
  }

  /** Every command of a run carries content of its own, so length and checksum name it. */
  static keyOf(command: Uint8Array): number {
    return crc32(command) * 0x10_0000 + (command.length & 0xf_ffff);
  }
}

function firstValueOf(entry: Uint8Array): string {
  const { command } = decodeCommand(entry);
  return (command.type === 'append' ? valuesOf(command)[0] : undefined) ?? '';
}

export interface MachineWatcher {
  onApplying(isApplying: boolean): void;
  onApplied(applied: AppliedEntry): void;
  /** The replica is about to delete the batches of a stream below `seq` from its store, although they are retained. */
  onRelease(streamId: number, seq: number): void;
}

class ObservedClearing extends ClearingWork {
  onClearing: (streamId: number, seq: number) => void = () => {};

  override clearsBelow(...[task, seq]: Parameters<ClearingWork['clearsBelow']>): void {
    this.onClearing(task.streamId, seq);
    super.clearsBelow(task, seq);
  }
}

interface ObservedOptions {
  readonly forgetsProducers: boolean;
  /** Whether the fate of appends can be looked up by what they append. */
  readonly notesContent: boolean;
  readonly watcher: MachineWatcher | undefined;
}

export class ObservedMachine extends StreamsStateMachine {
  override readonly clearing = new ObservedClearing();
  readonly #partitionId: number;
  readonly #applied: AppliedCommands;
  readonly #forgetsProducers: boolean;
  /** Producers written since the start, of a machine that forgets them. */
  readonly #known = new Set<string>();
  readonly #notesContent: boolean;
  readonly #watcher: MachineWatcher | undefined;

  constructor(
    partitionId: number,
    applied: AppliedCommands,
    { forgetsProducers, notesContent, watcher }: ObservedOptions,
  ) {
    super(tinySegmentTable);
    this.#notesContent = notesContent;
    this.#partitionId = partitionId;
    this.#applied = applied;
    this.#forgetsProducers = forgetsProducers;
    this.#watcher = watcher;
    this.clearing.onClearing = (streamId, seq) => {
      if (seq > (this.streamById(streamId)?.firstSeq ?? Infinity)) watcher?.onRelease(streamId, seq);
    };
  }

  override apply(lsn: Lsn, command: Uint8Array, transaction: StateTransaction): StreamsResult {
    const seen = this.#forgetsProducers ? this.#forgetful(transaction) : transaction;
    const isFirst = !this.#applied.isApplied(this.#partitionId, lsn);
    const values: Uint8Array[] = [];
    let result: StreamsResult;
    this.#watcher?.onApplying(true);
    try {
      result = super.apply(lsn, command, isFirst ? this.#noting(lsn, seen, values) : seen);
    } finally {
      this.#watcher?.onApplying(false);
    }
    this.#watcher?.onApplied({ partitionId: this.#partitionId, lsn, entry: command, result, values });
    this.#applied.note(this.#partitionId, lsn, command, result);
    if (isFirst && this.#notesContent && result.type === 'appended' && !result.repeated) {
      this.#applied.noteContent(firstValueOf(command), result);
    }
    return result;
  }

  #noting(lsn: Lsn, transaction: StateTransaction, values: Uint8Array[]): StateTransaction {
    return {
      getIndex: (key) => transaction.getIndex(key),
      putIndex: (key, value) => {
        values.push(value);
        transaction.putIndex(key, value);
      },
      deleteIndex: (key) => transaction.deleteIndex(key),
      putRecords: (...pieces) => {
        this.#applied.noteRecords(this.#partitionId, lsn, pieces);
        transaction.putRecords(...pieces);
      },
    };
  }

  /** Shows no producer that was not written by this process. */
  #forgetful(transaction: StateTransaction): StateTransaction {
    const nameOf = (key: Uint8Array): string => Buffer.from(key).toString('latin1');
    const isProducer = (key: Uint8Array): boolean => key[0] === Keyspace.producer;
    return {
      getIndex: (key) => (isProducer(key) && !this.#known.has(nameOf(key)) ? undefined : transaction.getIndex(key)),
      putIndex: (key, value) => {
        if (isProducer(key)) this.#known.add(nameOf(key));
        transaction.putIndex(key, value);
      },
      deleteIndex: (key) => transaction.deleteIndex(key),
      putRecords: (...pieces) => transaction.putRecords(...pieces),
    };
  }
}
