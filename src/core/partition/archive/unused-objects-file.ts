/**
 * Keeps a collector's observations across restarts, so that a node which restarts more often than the grace period still deletes.
 * The file only saves time: without it, or if it cannot be read or written, the grace periods begin again.
 */
import { readJsonFile, writeJsonFile } from '../../../lib/base/json-file.js';
import { isDiskError } from '../../../lib/base/ports/disk.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { CollectionMemory, type UnusedAges } from '../../snapshot/index.js';

const format = 1;

export class UnusedObjectsFile {
  readonly #environment: Environment;
  readonly #path: string;
  /** Whether the file may name an object. An idle partition writes nothing. */
  #hasAges = false;

  /** @param directory that of the replica's state store */
  constructor(environment: Environment, directory: string) {
    this.#environment = environment;
    this.#path = `${directory}.unused.json`;
  }

  /** @param place names the repository and the prefix, because what was unused in one says nothing about another */
  async load(place: string): Promise<CollectionMemory> {
    const { disk, logger } = this.#environment;
    try {
      const stored = await readJsonFile(disk, this.#path, () => new Error('it is not JSON'));
      this.#hasAges = stored !== undefined;
      if (stored?.['format'] !== format || stored['place'] !== place) return new CollectionMemory();
      if (stored['crc32'] !== this.#checksum(stored['ages'])) throw new Error('its checksum does not match');
      return new CollectionMemory(stored['ages'] as UnusedAges);
    } catch (error) {
      this.#hasAges = true;
      logger.info('the grace periods of unused objects begin again', { file: this.#path, error: String(error) });
      return new CollectionMemory();
    }
  }

  async save(place: string, { ages }: CollectionMemory): Promise<void> {
    const hasAges = Object.values(ages).some((ofKind) => Object.keys(ofKind).length > 0);
    if (!hasAges && !this.#hasAges) return;
    this.#hasAges = true;
    const { disk, logger } = this.#environment;
    try {
      await writeJsonFile(disk, this.#path, { format, place, ages, crc32: this.#checksum(ages) });
      this.#hasAges = hasAges;
    } catch (error) {
      if (!isDiskError(error)) throw error;
      logger.info('the grace periods of unused objects were not stored', { file: this.#path, error: String(error) });
    }
  }

  #checksum(ages: unknown): number {
    return this.#environment.crc32(new TextEncoder().encode(JSON.stringify(ages)));
  }
}
