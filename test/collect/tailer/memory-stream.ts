/** A stream with one producer in memory, with the server's rules for numbers, and the faults of a network and of time. */
import { setImmediate as turn, setTimeout as sleep } from 'node:timers/promises';
import { CheckpointFile } from '../../../src/collect/tailer/checkpoints.js';
import type { TailerEvent } from '../../../src/collect/tailer/common/events.js';
import { TakenOverError } from '../../../src/collect/tailer/common/events.js';
import type { LineSink, SinkWriter } from '../../../src/collect/tailer/sink.js';
import { tailFiles } from '../../../src/collect/tailer/tailer.js';
import type { TailerOptions, TailerTotals } from '../../../src/collect/tailer/tailer.js';
import type { CheckpointEdit, EncodedRecords } from '../../../src/client/index.js';
import { RecordReader } from '../../../src/lib/records/reader.js';

export class MemoryStream {
  /** Everything that was ever stored, also what retention has deleted. */
  readonly lines: string[] = [];
  isAway = false;
  /** Appends are stored, and not answered. */
  losesAnswers = false;
  batchLinesMax = 1000;
  /** Undefined plays feature level 1. */
  checkpointLimits: LineSink['checkpointLimits'] = { entries: 10_000, bytes: 10_000_000 };
  /** How many of so many messages the network lets pass. When it says none, the connection breaks. */
  passing = (count: number): number => count;
  /** While answers are lost, no append arrives once the stream has so many lines. */
  linesMax = Infinity;
  /** By record number; undefined once deleted. */
  #numbered: (string | undefined)[] = [];
  #checkpoint = new Map<string, Buffer>();
  #newest: LineSink | undefined;

  trim(): void {
    this.#numbered.fill(undefined);
  }

  expireProducer(): void {
    this.#numbered = [];
    this.#checkpoint = new Map();
  }

  /** Appends without a position, as a pipe and a released version do. */
  append(...lines: string[]): void {
    this.#numbered.push(...lines);
    this.lines.push(...lines);
  }

  sink(isKilled: () => boolean): LineSink {
    const sink: LineSink = {
      lineBytesMax: 100_000,
      batchBytes: 1_000_000,
      labels: undefined,
      hasLabelSets: true,
      checkpointLimits: this.checkpointLimits,
      peek: async () => ({ nextNumber: this.#numbered.length, saved: new Map(this.#checkpoint) }),
      open: async () => this.#writer((this.#newest = sink), isKilled),
      reopen: async () => {
        if (this.#newest !== sink) throw new TakenOverError('fenced');
        return this.#writer(sink, isKilled);
      },
      isCurrent: async () => this.#newest === sink,
      onStored: () => {},
      lastValues: async () => this.#numbered.flatMap((line) => (line === undefined ? [] : [Buffer.from(line)])),
    };
    return sink;
  }

  #writer(sink: LineSink, isKilled: () => boolean): SinkWriter {
    const checkpoint = this.#checkpoint;
    let isClosed = false;
    let arrived = Promise.resolve();
    let answered = Promise.resolve();
    const pass = async (isHeld: () => boolean): Promise<void> => {
      await turn();
      while (isHeld() && !isClosed) await sleep(1);
      if (this.passing(8) === 0) throw new Error('the connection broke');
    };
    const arrive = async (records: EncodedRecords | undefined, edit: CheckpointEdit): Promise<void> => {
      await pass(() => this.isAway || (this.losesAnswers && this.lines.length >= this.linesMax));
      if (isClosed || isKilled() || this.#newest !== sink || this.#checkpoint !== checkpoint)
        throw new Error('refused');
      const payload = Buffer.from(records?.payload ?? []);
      for (const record = new RecordReader().open(payload, true); record.next();) {
        record.enter();
        this.append(payload.toString('utf8', record.valueStart, record.valueEnd));
      }
      for (const [key, value] of edit.set as [string, Buffer][]) checkpoint.set(key, value);
      for (const key of edit.remove ?? []) checkpoint.delete(key);
    };
    return {
      nextNumber: this.#numbered.length,
      saved: new Map(checkpoint),
      limits: { batchBytes: 8_000_000, batchRecords: this.batchLinesMax, changeEntries: 4096 },
      send: (records, edit) => {
        arrived = arrived.then(() => arrive(records, edit));
        return (answered = Promise.all([arrived, answered]).then(() => pass(() => this.losesAnswers)));
      },
      close: () => void (isClosed = true),
    };
  }
}

/** A run of the tailer, with its checkpoint in `stateDirectory`. */
export class TailerRun {
  readonly events: TailerEvent[] = [];
  readonly totals: TailerTotals = { skipped: 0, readBytes: 0, leftBytes: 0, unsentLines: 0 };
  readonly ended: Promise<void>;
  readonly #stop = new AbortController();
  #isKilled = false;
  #onScan = (): void => {};

  constructor(
    stream: MemoryStream,
    stateDirectory: string,
    options: Pick<TailerOptions, 'paths'> & Partial<TailerOptions>,
  ) {
    const alive = <Result>(action: () => Promise<Result>): Promise<Result> =>
      this.#isKilled ? Promise.reject(new Error('killed')) : action();
    const run = async (): Promise<void> => {
      const file = new CheckpointFile(stateDirectory, {});
      await file.prepare();
      await tailFiles(
        {
          sink: stream.sink(() => this.#isKilled),
          checkpoints: { load: () => file.load(), save: (...args) => alive(() => file.save(...args)) },
          follow: true,
          signal: this.#stop.signal,
          onEvent: (event) => this.events.push(event),
          onScan: () => this.#onScan(),
          judgeLine: () => true,
          pollMs: 1,
          halfLineMs: 20,
          stopGraceMs: 20,
          ...options,
        },
        this.totals,
      );
    };
    this.ended = run().catch((error: unknown) => {
      if (!this.#isKilled) throw error;
    });
    this.ended.catch(() => {});
  }

  /** Resolves after a look at the files that began after this call. */
  async looked(): Promise<void> {
    for (let scans = 0; scans < 2; scans += 1)
      await Promise.race([new Promise<void>((resolve) => (this.#onScan = resolve)), this.ended]);
  }

  stop(): Promise<void> {
    this.#stop.abort();
    return this.ended;
  }

  /** From this instant on nothing is saved or sent any more, as after SIGKILL. */
  kill(): Promise<void> {
    this.#isKilled = true;
    return this.stop();
  }
}
