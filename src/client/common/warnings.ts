/** Warns once of each subject. */
export class Warnings {
  readonly #warn: (message: string) => void;
  readonly #countMax: number;
  readonly #warned = new Set<string>();

  /** @param countMax bounds the memory of the subjects, and the noise */
  constructor(warn: (message: string) => void, countMax = 100) {
    this.#warn = warn;
    this.#countMax = countMax;
  }

  once(subject: string, message: () => string): void {
    if (this.#warned.has(subject) || this.#warned.size >= this.#countMax) return;
    this.#warned.add(subject);
    this.#warn(message());
  }
}
