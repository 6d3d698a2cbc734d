/** Remembers the corrupt values that reads have met, for as long as they are stored. */
import { isLogboomError } from '../../lib/base/errors.js';
import type { DatabaseName } from './common/sealed-values.js';

const valuesMax = 16;

export class KnownCorruption {
  readonly #read: (database: DatabaseName, key: Uint8Array) => Promise<unknown>;
  readonly #values = new Map<string, { readonly database: DatabaseName; readonly key: Uint8Array }>();
  /** The database itself has reported damage, for which there is no key to read again. */
  #unreadable: string | undefined;

  /** @param read reads the value of a physical key, and rejects with DATA_CORRUPT if it fails its checksum */
  constructor(read: (database: DatabaseName, key: Uint8Array) => Promise<unknown>) {
    this.#read = read;
  }

  noteValue(database: DatabaseName, key: Uint8Array): void {
    const copy = Buffer.from(key);
    if (this.#values.size < valuesMax) this.#values.set(`${database} ${copy.toString('hex')}`, { database, key: copy });
  }

  noteUnreadable(problem: string): void {
    this.#unreadable ??= problem;
  }

  /** The values are read again, because they may have been sealed or deleted since, or the fault may have been one of memory. */
  async find(): Promise<string | undefined> {
    for (const [name, { database, key }] of [...this.#values]) {
      try {
        await this.#read(database, key);
        this.#values.delete(name);
      } catch (error) {
        if (!isLogboomError(error)) throw error;
        if (error.reason === 'DATA_CORRUPT') return error.message;
      }
    }
    return this.#unreadable;
  }
}
