/** Keeps masked copies of acknowledged parts that wait for the rest of their line, so that a crash loses none of them. */
import path from 'node:path';
import { isDiskError, replaceFile } from '../../../../lib/base/ports/disk.js';
import { nextIdentity } from '../../../../lib/base/ports/random.js';
import type { Environment } from '../../../../lib/base/ports/environment.js';

export class PartFiles {
  readonly #environment: Pick<Environment, 'disk' | 'random' | 'logger'>;
  readonly #directory: string;
  #hasDirectory = false;

  constructor(environment: Pick<Environment, 'disk' | 'random' | 'logger'>, dataDirectory: string) {
    this.#environment = environment;
    this.#directory = path.resolve(dataDirectory, 'fluent-parts');
  }

  /** Returns the files that an earlier process has left. */
  async load(): Promise<{ readonly file: string; readonly messages: Uint8Array }[]> {
    const { disk } = this.#environment;
    const left = [];
    for (const name of (await disk.exists(this.#directory)) ? await disk.list(this.#directory) : []) {
      const file = path.join(this.#directory, name);
      // Any other file was still being written, so its last part was not acknowledged.
      if (name.endsWith('.msgpack')) left.push({ file, messages: await disk.readFile(file) });
      else await this.remove(file);
    }
    return left;
  }

  /** Returns a sentence for an erasure if the files of an earlier process are still there, and otherwise ''. */
  async describeLeft(): Promise<string> {
    const { disk } = this.#environment;
    for (const name of (await disk.exists(this.#directory)) ? await disk.list(this.#directory) : []) {
      const status = await disk.status(path.join(this.#directory, name)).catch(() => undefined);
      if (status === undefined || status.modifiedUnixMs >= performance.timeOrigin) continue;
      return `${this.#directory} has unfinished lines, which were not searched. Start the node with Fluent Forward enabled, so that it stores them, and erase again.`;
    }
    return '';
  }

  /** Returns the file, or undefined if the disk has refused it. */
  async save(messages: Uint8Array): Promise<string | undefined> {
    const { disk, random } = this.#environment;
    const file = path.join(this.#directory, `${nextIdentity(random)}.msgpack`);
    try {
      if (!this.#hasDirectory) {
        await disk.makeDirectory(this.#directory);
        await disk.syncDirectory(path.dirname(this.#directory));
      }
      this.#hasDirectory = true;
      await replaceFile(disk, file, messages);
      return file;
    } catch (error) {
      if (!isDiskError(error)) throw error;
      this.#hasDirectory = false;
      await this.remove(`${file}.new`);
      return undefined;
    }
  }

  async remove(file: string | undefined): Promise<void> {
    if (file === undefined) return;
    const { disk, logger } = this.#environment;
    await disk.removeFile(file).catch((error: unknown) => {
      if (isDiskError(error, 'ENOENT')) return;
      logger.warn('the parts of a line cannot be deleted, and are stored again at the next start', { file, error });
    });
  }
}
