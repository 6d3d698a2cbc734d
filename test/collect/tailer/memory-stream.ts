/** A stream with one producer in memory, with the server's rules for numbers, and the faults of a network and of time. */
import { setImmediate as turn, setTimeout as sleep } from 'node:timers/promises';
import { CheckpointFile } from '../../../src/collect/tailer/checkpoints.js';
import type { TailerEvent } from '../../../src/collect/tailer/events.js';
import type { Sink } from '../../../src/collect/tailer/sink.js';
import { tailFiles } from '../../../src/collect/tailer/tailer.js';
import type { TailerOptions, TailerTotals } from '../../../src/collect/tailer/tailer.js';

export class MemoryStream {
  /** Everything that was ever stored, also what retention has deleted. */
  readonly lines: string[] = [];
  isAway = false;
  /** Appends are stored, and not answered. */
  losesAnswers = false;
  batchLinesMax = 1000;
  /** How many of the appends that are sent together arrive, and then how many of their answers. */
  passing = (count: number): number => count;
  /** By record number; undefined once deleted. */
  #numbered: (string | undefined)[] = [];
  /** The appends by their first numbers: only the very same one is a repeat. */
  readonly #cuts = new Map<number, string>();

  trim(): void {
    this.#numbered.fill(undefined);
  }

  expireProducer(): void {
    this.#numbered = [];
    this.#cuts.clear();
  }

  sink(): Sink {
    return {
      nextNumber: this.#numbered.length,
      lineBytesMax: 100_000,
      batchLinesMax: this.batchLinesMax,
      batchBytes: 1_000_000,
      send: async (firstNumber, values, signal) => {
        while (this.isAway) await sleep(1, undefined, { signal });
        signal.throwIfAborted();
        if (firstNumber > 0 && this.#numbered.length === 0) return 'forgotten';
        if (firstNumber === this.#numbered.length) this.#store(values);
        else if (this.#cuts.get(firstNumber) !== values.join('\n'))
          throw new Error(`got ${firstNumber}, expected ${this.#numbered.length}`);
        while (this.losesAnswers) await sleep(1, undefined, { signal });
        return 'stored';
      },
      sendTogether: async (firstNumber, parts, signal) => {
        if (this.isAway || signal.aborted || firstNumber !== this.#numbered.length) return 0;
        const stored = parts.slice(0, this.passing(parts.length));
        for (const part of stored) this.#store(part.values());
        await turn();
        return this.losesAnswers ? 0 : this.passing(stored.length);
      },
      lastValues: () =>
        Promise.resolve(this.#numbered.flatMap((line) => (line === undefined ? [] : [Buffer.from(line)]))),
    };
  }

  #store(values: readonly Buffer[]): void {
    this.#cuts.set(this.#numbered.length, values.join('\n'));
    this.#numbered.push(...values.map(String));
    this.lines.push(...values.map(String));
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
      const sink = stream.sink();
      await tailFiles(
        {
          sink: {
            ...sink,
            send: (...args) => alive(() => sink.send(...args)),
            sendTogether: (...args) => alive(() => sink.sendTogether(...args)),
          },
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
