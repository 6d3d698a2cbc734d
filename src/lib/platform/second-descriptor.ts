import * as fs from 'node:fs';

/** A second descriptor of an open file, with other flags. It is opened on first use. */
export class SecondDescriptor {
  readonly #open: () => Promise<number | undefined>;
  #opening: Promise<number | undefined> | undefined;
  #descriptor: number | undefined;

  constructor(open: () => Promise<number | undefined>) {
    this.#open = open;
  }

  /** Returns the descriptor if it is already open, which saves hot paths a promise. */
  get opened(): number | undefined {
    return this.#descriptor;
  }

  /** Resolves to undefined if the descriptor cannot be opened. */
  get(): Promise<number | undefined> {
    return (this.#opening ??= this.#open().then((descriptor) => (this.#descriptor = descriptor)));
  }

  /** Returns the descriptor, if any, for the caller to close. `get` must not be called afterwards. */
  async end(): Promise<number | undefined> {
    const descriptor = await this.#opening;
    this.#descriptor = undefined;
    return descriptor;
  }
}

/**
 * Reopens a file for writing with `flag`, or returns undefined if the system or file system does not support that. It
 * goes through the descriptor, because the path may belong to another file by now.
 */
export function reopen(descriptor: number, flag: number | undefined): Promise<number | undefined> {
  if (flag === undefined) return Promise.resolve(undefined);
  return new Promise((resolve) => {
    fs.open(`/proc/self/fd/${descriptor}`, fs.constants.O_WRONLY | flag, (error, opened) =>
      resolve(error ? undefined : opened),
    );
  });
}
