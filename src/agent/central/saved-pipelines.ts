/** The last good central pipelines in the state directory, for a start without a server. */
import { open, readFile, rename, writeFile } from 'node:fs/promises';
import path from 'node:path';
import type { Logger } from '../../base/ports/logger.js';

export interface Version {
  readonly name: string;
  readonly version: number;
  /** JSON, as the server sent it. */
  readonly definition: string;
}

export interface Saved {
  /** Of the cluster that sent them. */
  readonly epoch: number;
  readonly pipelines: readonly Version[];
}

const formatVersion = 1;
const none: Saved = { epoch: 0, pipelines: [] };

export class SavedPipelines {
  readonly #file: string;
  readonly #group: string;
  readonly #logger: Logger;
  /** What the file stands for. */
  #text: string;

  constructor(directory: string, group: string, logger: Logger) {
    this.#file = path.join(directory, 'central-pipelines.json');
    this.#group = group;
    this.#logger = logger;
    this.#text = this.#encode(none);
  }

  /** None if the file is missing, damaged or of another group: the server sends them again. */
  async read(): Promise<Saved> {
    try {
      const found = JSON.parse(await readFile(this.#file, 'utf8')) as Saved & Record<string, unknown>;
      if (
        found['formatVersion'] !== formatVersion ||
        typeof found.epoch !== 'number' ||
        !found.pipelines.every(isVersion)
      )
        throw new Error('its format is unknown');
      if (found['group'] !== this.#group) return none;
      this.#text = this.#encode(found);
      return found;
    } catch (error) {
      const { code, message: cause } = error as NodeJS.ErrnoException;
      if (code !== 'ENOENT') this.#logger.warn('the saved central pipelines are ignored', { file: this.#file, cause });
      return none;
    }
  }

  /** A crash leaves the old content or the new. */
  async write(saved: Saved): Promise<void> {
    const text = this.#encode(saved);
    if (text === this.#text) return;
    await writeFile(`${this.#file}.new`, text, { flush: true });
    await rename(`${this.#file}.new`, this.#file);
    const directory = await open(path.dirname(this.#file));
    await directory.sync().finally(() => directory.close());
    this.#text = text;
  }

  #encode({ epoch, pipelines }: Saved): string {
    return `${JSON.stringify({ formatVersion, group: this.#group, epoch, pipelines }, null, 2)}\n`;
  }
}

function isVersion({ name, version, definition }: Version): boolean {
  return typeof name === 'string' && Number.isSafeInteger(version) && version > 0 && typeof definition === 'string';
}
