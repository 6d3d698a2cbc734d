/** Stores and reads a partition's claims, objections and fork point. src/core/partition/repository/history-guard.ts decides by them. */
import { isLogboomError } from '../../../lib/base/errors.js';
import type { ObjectOptions } from '../../object-store/types.js';
import { onObject } from '../common/failures.js';
import { claimBytesMax, encodeClaim, parseClaim, type Claim } from '../format/claim.js';
import { claimName, newestLsn, parseClaimName, randomHex } from '../format/names.js';
import type { ArchivedObjects } from '../read/archived-objects.js';

/** Only the newest claim counts. The others are deleted together, well before they fill a listing. */
const listedMax = 16;

export interface StoredClaim {
  readonly number: number;
  /** The token is undefined if the object is damaged. */
  readonly token: string | undefined;
}

export class Claims {
  readonly #archive: ArchivedObjects;

  constructor(archive: ArchivedObjects) {
    this.#archive = archive;
  }

  newToken(): string {
    return randomHex(this.#archive.tools.random, 2);
  }

  async newest(options: ObjectOptions): Promise<StoredClaim | undefined> {
    const [number] = await this.#numbers(options);
    return number === undefined ? undefined : this.#read(number, options);
  }

  /** This takes a read, which costs less than the listing of `newest`. */
  async has(number: number, options: ObjectOptions): Promise<boolean> {
    try {
      await this.#tokenOf(number, options);
      return true;
    } catch (error) {
      if (isLogboomError(error, 'SNAPSHOT_NOT_FOUND')) return false;
      throw error;
    }
  }

  /** Stores the claim with put-if-absent. Returns the claim of that number which was there already, if any. */
  async store(claim: Claim, options: ObjectOptions): Promise<StoredClaim | undefined> {
    const outcome = await this.#put(this.#objectOf(claim.number), encodeClaim(claim), options);
    return outcome === 'exists' ? this.#read(claim.number, options) : undefined;
  }

  /** Call only when the claim of that number has been found to be the caller's own. */
  async deleteBelow(number: number, options: ObjectOptions): Promise<void> {
    if (number % (listedMax / 2) !== 0) return;
    const older = (await this.#numbers(options)).filter((other) => other < number - 1);
    await this.delete(
      older.map((other) => this.#objectOf(other)),
      options,
    );
  }

  /** The LSN of the newest confirmed snapshot; 0 if there is none. */
  async confirmedLsn(options: ObjectOptions): Promise<number> {
    return newestLsn(await this.#list(this.#archive.prefixes.confirmations, options));
  }

  /** Says that the holder of this claim still runs, although a later claim exists. Returns the object's name. */
  async object(claim: Claim, options: ObjectOptions): Promise<string> {
    const object = `${this.#archive.prefixes.objections}${claim.token}.json`;
    await this.#put(object, encodeClaim(claim), options);
    return object;
  }

  /** Returns the full names of the objections. */
  async objections(options: ObjectOptions): Promise<string[]> {
    const { objections } = this.#archive.prefixes;
    return (await this.#list(objections, options)).map((name) => `${objections}${name}`);
  }

  /** Records that this history has the entries up to `lsn` in common with the one from which it has forked. */
  async storeForkPoint(lsn: number, options: ObjectOptions): Promise<void> {
    await this.#put(`${this.#archive.prefixes.fork}${lsn}`, new TextEncoder().encode(`${lsn}\n`), options);
  }

  /** Returns 0 if none is stored. */
  async forkPoint(options: ObjectOptions): Promise<number> {
    const names = (await this.#list(this.#archive.prefixes.fork, options)).filter((name) => /^\d{1,16}$/.test(name));
    return names.length === 0 ? 0 : Math.min(...names.map(Number));
  }

  async delete(objects: readonly string[], options: ObjectOptions): Promise<void> {
    const { store } = this.#archive.tools;
    if (objects.length > 0) await onObject(store, objects[0] ?? '', () => store.delete(objects, options));
  }

  async #numbers(options: ObjectOptions): Promise<number[]> {
    return (await this.#list(this.#archive.prefixes.claims, options)).flatMap((name) => parseClaimName(name) ?? []);
  }

  async #read(number: number, options: ObjectOptions): Promise<StoredClaim> {
    // The second attempt rules out a transfer error.
    return { number, token: (await this.#tokenOf(number, options)) ?? (await this.#tokenOf(number, options)) };
  }

  async #tokenOf(number: number, options: ObjectOptions): Promise<string | undefined> {
    const { store } = this.#archive.tools;
    const object = this.#objectOf(number);
    try {
      const bytes = await onObject(store, object, () => store.get(object, { ...options, bytesMax: claimBytesMax }));
      return parseClaim(object, bytes).token;
    } catch (error) {
      // A flipped bit can also hit the version.
      if (isLogboomError(error, 'SNAPSHOT_CORRUPT') || isLogboomError(error, 'SNAPSHOT_VERSION_UNSUPPORTED'))
        return undefined;
      throw error;
    }
  }

  async #list(prefix: string, options: ObjectOptions): Promise<string[]> {
    const { store } = this.#archive.tools;
    const found = await onObject(store, prefix, () => store.list(prefix, { ...options, limit: listedMax }));
    return found.map(({ name }) => name.slice(prefix.length));
  }

  #put(object: string, bytes: Uint8Array, options: ObjectOptions): Promise<'created' | 'exists'> {
    const { store } = this.#archive.tools;
    return onObject(store, object, () => store.putIfAbsent(object, [bytes], options));
  }

  #objectOf(number: number): string {
    return `${this.#archive.prefixes.claims}${claimName(number)}`;
  }
}
