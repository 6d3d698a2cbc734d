/** The last good central pipelines in the state directory, for a start without a server. */
import { messageOf } from '../../../lib/base/errors.js';
import type { Logger } from '../../../lib/base/ports/logger.js';
import { stateFilesIn, type StateFiles } from '../common/state-files.js';

export interface Version {
  readonly name: string;
  readonly version: number;
  /** The JSON text that the server sent. */
  readonly definition: string;
}

export interface Saved {
  /** The epoch of the cluster that sent them. */
  readonly epoch: number;
  readonly pipelines: readonly Version[];
}

const file = 'central-pipelines.json';
const formatVersion = 1;
const none: Saved = { epoch: 0, pipelines: [] };

export class SavedPipelines {
  readonly #files: StateFiles;
  readonly #group: string;
  readonly #logger: Logger;
  /** The file's current content, which is kept to skip redundant writes. */
  #text: string;

  constructor(directory: string, group: string, logger: Logger) {
    this.#files = stateFilesIn(directory);
    this.#group = group;
    this.#logger = logger;
    this.#text = this.#encode(none);
  }

  /** Returns no pipelines if the file is missing, damaged or belongs to another group. The server then sends them again. */
  async read(): Promise<Saved> {
    try {
      const text = await this.#files.read(file);
      if (text === undefined) return none;
      const found = JSON.parse(text) as Saved & Record<string, unknown>;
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
      this.#logger.warn('the saved central pipelines are ignored', { file, cause: messageOf(error) });
      return none;
    }
  }

  /** A crash leaves the old content or the new. */
  async write(saved: Saved): Promise<void> {
    const text = this.#encode(saved);
    if (text === this.#text) return;
    await this.#files.replace(file, text);
    this.#text = text;
  }

  #encode({ epoch, pipelines }: Saved): string {
    return `${JSON.stringify({ formatVersion, group: this.#group, epoch, pipelines }, null, 2)}\n`;
  }
}

function isVersion({ name, version, definition }: Version): boolean {
  return typeof name === 'string' && Number.isSafeInteger(version) && version > 0 && typeof definition === 'string';
}
