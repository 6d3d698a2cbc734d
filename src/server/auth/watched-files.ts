/** Files that may be replaced while the node runs. */
import { LogboomError, messageOf } from '../../lib/base/errors.js';
import { decodeTextFile } from '../../lib/base/text-file.js';
import { isDiskError } from '../../lib/base/ports/disk.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import type { Counter } from '../../lib/base/ports/metrics.js';

/** A file, and the setting that names it. */
export interface NamedFile {
  readonly setting: string;
  readonly path: string;
}

export interface WatchedFilesOptions<Content> {
  /** The label of these files in logs and metrics: `tokens`, `tls` or `links`. */
  readonly what: string;
  readonly files: readonly NamedFile[];
  /** Throws LogboomError CONFIGURATION_INVALID if the content must not take effect. */
  readonly parse: (bytes: readonly Buffer[]) => Content;
}

type WatchEnvironment = Pick<Environment, 'logger' | 'metrics'> & {
  readonly disk: Pick<Environment['disk'], 'readFile'>;
};

/** No real token or certificate file is larger than this. */
const fileBytesMax = 4 * 1024 * 1024;

/**
 * A set of files that take effect together. Each poll reads and compares their whole content, because modification
 * times miss changes, and file watchers miss renames and mounts. If the files are invalid or unreadable, the previous
 * content stays in effect. Such a failure is logged and counted only when it is seen twice, because related files are
 * not replaced at the same instant.
 */
export class WatchedFiles<Content> {
  readonly #environment: WatchEnvironment;
  readonly #options: WatchedFilesOptions<Content>;
  readonly #reloads: Counter;
  #inForce: readonly Buffer[] = [];
  #refused:
    { readonly bytes: readonly Buffer[] | undefined; readonly message: string; isReported: boolean } | undefined;

  constructor(environment: WatchEnvironment, options: WatchedFilesOptions<Content>) {
    this.#environment = environment;
    this.#options = options;
    this.#reloads = environment.metrics.counter(
      'logboom_security_reloads_total',
      'Reloads of changed token and certificate files, by file and outcome (in-force or refused).',
    );
  }

  /** Whether the files have changed, and the previous content is still in effect. */
  get isRefused(): boolean {
    return this.#refused?.isReported === true;
  }

  /** @throws LogboomError CONFIGURATION_INVALID naming file and setting */
  async load(): Promise<Content> {
    const bytes = await this.#read();
    const content = this.#options.parse(bytes);
    this.#inForce = bytes;
    return content;
  }

  /** Returns the content if it has changed and is valid. Never rejects. */
  async reload(): Promise<Content | undefined> {
    let bytes: readonly Buffer[] | undefined;
    try {
      bytes = await this.#read();
      if (isSame(bytes, this.#inForce)) {
        this.#refused = undefined;
        return undefined;
      }
      // Content that was refused before is parsed again, because a certificate may have become valid since.
      const content = this.#options.parse(bytes);
      this.#inForce = bytes;
      this.#refused = undefined;
      const { what, files } = this.#options;
      this.#reloads.add(1, { files: what, outcome: 'in-force' });
      this.#environment.logger.info('security files reloaded', { what, files: files.map(({ path }) => path) });
      return content;
    } catch (error) {
      const message = messageOf(error);
      const isKnown = this.#refused?.message === message && isSame(bytes, this.#refused.bytes);
      if (isKnown) this.#reportRefusal();
      else this.#refused = { bytes, message, isReported: false };
      return undefined;
    }
  }

  #reportRefusal(): void {
    if (this.#refused === undefined || this.#refused.isReported) return;
    this.#refused.isReported = true;
    const { what } = this.#options;
    this.#reloads.add(1, { files: what, outcome: 'refused' });
    this.#environment.logger.error('security files not reloaded: the previous ones stay in effect', {
      what,
      detail: this.#refused.message,
    });
  }

  #read(): Promise<readonly Buffer[]> {
    return Promise.all(this.#options.files.map((file) => this.#readOne(file)));
  }

  async #readOne(file: NamedFile): Promise<Buffer> {
    let bytes: Uint8Array;
    try {
      bytes = await this.#environment.disk.readFile(file.path);
    } catch (error) {
      if (!isDiskError(error)) throw error;
      const problem =
        { ENOENT: 'there is no such file', EACCES: 'this user may not read it' }[error.code as string] ?? error.message;
      throw invalidFile(file, `cannot be read: ${problem}`, error);
    }
    if (bytes.length > fileBytesMax)
      throw invalidFile(file, `has ${bytes.length} bytes, more than the limit of ${fileBytesMax}`);
    return Buffer.from(decodeTextFile(bytes));
  }
}

function isSame(left: readonly Buffer[] | undefined, right: readonly Buffer[] | undefined): boolean {
  if (left === undefined || right === undefined) return left === right;
  return left.length === right.length && left.every((bytes, index) => bytes.equals(right[index] as Buffer));
}

export function invalidFile({ setting, path }: NamedFile, what: string, cause?: unknown): LogboomError {
  return new LogboomError('CONFIGURATION_INVALID', `${setting}: ${path} ${what}`, {
    facts: { setting, file: path },
    cause,
  });
}
