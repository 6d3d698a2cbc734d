/** Whether a series levels off: its median in the last third of a run, against that in the middle third. */

export interface Bound {
  readonly unit: string;
  /** The last third may exceed the middle one by this share, and this amount on top. */
  readonly share: number;
  readonly amount: number;
}

export interface Verdict {
  readonly isLevel: boolean;
  readonly text: string;
}

const samplesMin = 5;
const printedPoints = 15;

const rounded = (value: number): string => (Number.isNaN(value) ? '-' : value.toFixed(value < 10 ? 1 : 0));

export class Level {
  readonly #bound: Bound;
  readonly #lengthMs: number;
  readonly #samples: { readonly atMs: number; readonly value: number }[] = [];

  constructor(bound: Bound, lengthMs: number) {
    this.#bound = bound;
    this.#lengthMs = lengthMs;
  }

  add(atMs: number, value: number): void {
    this.#samples.push({ atMs, value });
  }

  get latest(): string {
    return `${rounded(this.#samples.at(-1)?.value ?? NaN)} ${this.#bound.unit}`;
  }

  /** The medians of equal parts of the run. */
  get series(): string {
    return Array.from({ length: printedPoints }, (_, part) =>
      rounded(this.#median(part, printedPoints, 1)).padStart(5),
    ).join(' ');
  }

  /** A median ignores the peaks of a compaction or a catch-up. What grows evenly from nothing is 67 % higher in the last third. */
  get verdict(): Verdict {
    const { unit, share, amount } = this.#bound;
    const [middle, last] = [this.#median(1, 3, samplesMin), this.#median(2, 3, samplesMin)];
    if (Number.isNaN(middle + last)) return { isLevel: false, text: 'too few samples' };
    const most = middle * (1 + share) + amount;
    return {
      isLevel: last <= most,
      text: `${rounded(middle)}, then ${rounded(last)} ${unit}; at most ${rounded(most)}`,
    };
  }

  #median(part: number, parts: number, countMin: number): number {
    const values = this.#samples
      .filter(({ atMs }) => Math.floor((atMs / this.#lengthMs) * parts) === part)
      .map(({ value }) => value)
      .sort((a, b) => a - b);
    return values.length < countMin ? NaN : values[values.length >> 1]!;
  }
}

/** In half an hour the thirds are ten minutes apart, so a node of 200 MiB fails if it leaks 3 MiB a minute. */
export const bounds = {
  memory: { unit: 'MiB', share: 0.1, amount: 8 },
  /** Workers start on demand, so their sum moves in steps. */
  childMemory: { unit: 'MiB', share: 0.25, amount: 48 },
  files: { unit: 'open', share: 0.1, amount: 8 },
  disk: { unit: 'MiB', share: 0.2, amount: 2 },
  /**
   * It has whole files of 4 MiB. An idle partition, such as the metadata, keeps them until they exceed `wal.targetBytes`. So it rises
   * for some minutes, and then moves by a file or two.
   */
  wal: { unit: 'MiB', share: 0, amount: 8 },
  snapshotTime: { unit: 'ms', share: 0.4, amount: 50 },
  repository: { unit: 'MiB', share: 0.25, amount: 4 },
} as const satisfies Record<string, Bound>;
