/** An open file opened once more, with other flags. */
import * as fs from 'node:fs';

/** Another descriptor of the same file, from its first use on. */
export class SecondDescriptor {
  readonly #open: () => Promise<number | undefined>;
  #opening: Promise<number | undefined> | undefined;
  #descriptor: number | undefined;

  constructor(open: () => Promise<number | undefined>) {
    this.#open = open;
  }

  /** When it is open already: for those who have no time for a promise. */
  get opened(): number | undefined {
    return this.#descriptor;
  }

  /** Undefined inside: there is none to be had. */
  get(): Promise<number | undefined> {
    return (this.#opening ??= this.#open().then((descriptor) => (this.#descriptor = descriptor)));
  }

  /** The descriptor to be closed, if there is one; nobody may ask for it afterwards. */
  async end(): Promise<number | undefined> {
    const descriptor = await this.#opening;
    this.#descriptor = undefined;
    return descriptor;
  }
}

/**
 * Opens the file of a descriptor for writing, with `flag` as well; undefined where the system or the file system has no such thing.
 * By its descriptor, because its path may belong to another file by now.
 */
export function reopen(descriptor: number, flag: number | undefined): Promise<number | undefined> {
  if (flag === undefined) return Promise.resolve(undefined);
  return new Promise((resolve) => {
    fs.open(`/proc/self/fd/${descriptor}`, fs.constants.O_WRONLY | flag, (error, opened) =>
      resolve(error ? undefined : opened),
    );
  });
}
