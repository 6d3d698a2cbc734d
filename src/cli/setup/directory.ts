/**
 * The directory of `--out`. A folder appears in it whole, by a rename that fails if the folder has files. So neither
 * an interrupted run, nor a second one, nor two at once can destroy a key or an edit.
 */
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { decodeTextFile } from '../../lib/base/text-file.js';
import { readOwnCertificate } from '../../server/auth/certificates.js';
import { loadConfiguration, type Configuration } from '../../server/config/index.js';
import { UsageError } from '../common/failure.js';
import type { Authority } from './authority.js';
import { parseEndpoint, type Machine } from './hosts.js';
import type { SavedOptions } from './options.js';

/** The contents of a folder's files, by name. */
export type Files = Readonly<Record<string, string | Buffer>>;

export interface WrittenNode extends Machine {
  readonly configuration: Configuration;
  /** The text of its configuration file. */
  readonly text: string;
}

const stagingPrefix = '.unfinished-';

export const folderOf = ({ id }: Pick<Machine, 'id'>): string => `node-${id}`;

export class SetupDirectory {
  readonly #root: string;

  constructor(root: string) {
    this.#root = root;
  }

  pathOf(...names: readonly string[]): string {
    return path.join(this.#root, ...names);
  }

  has(...names: readonly string[]): boolean {
    return existsSync(this.pathOf(...names));
  }

  async read(folder: string, name: string): Promise<string> {
    const file = this.pathOf(folder, name);
    if (!existsSync(file)) throw new UsageError(`${file} is missing`, 'Put it back, and run the command again.');
    return decodeTextFile(await readFile(file));
  }

  async isEmpty(): Promise<boolean> {
    return !this.has() || (await readdir(this.#root)).every((name) => name.startsWith(stagingPrefix));
  }

  async savedOptions(): Promise<SavedOptions> {
    if (!this.has('admin', 'setup.json'))
      throw new UsageError(
        `${this.#root} ${(await this.isEmpty()) ? 'has' : 'is not empty, and has'} no admin/setup.json of an earlier run`,
        'For a new cluster, give --nodes and a new or empty --out. Otherwise check --out, or put the folder admin back.',
      );
    const text = await this.read('admin', 'setup.json');
    try {
      const saved = JSON.parse(text) as SavedOptions;
      if (typeof saved.nodes === 'string') return saved;
    } catch {
      // The error below covers this case too.
    }
    throw new UsageError(`${this.pathOf('admin', 'setup.json')} is damaged`, 'Put it back from your backup.');
  }

  /** @throws LogboomError CONFIGURATION_INVALID if the CA has expired, or its files do not belong together */
  async authority(): Promise<Authority> {
    const certificate = await this.read('admin', 'ca.pem');
    const key = await this.read('admin', 'ca.key');
    const setting = '--out';
    const stem = this.pathOf('admin', 'ca');
    readOwnCertificate(
      { certificate: { setting, path: `${stem}.pem` }, key: { setting, path: `${stem}.key` } },
      { certificate: Buffer.from(certificate), key: Buffer.from(key) },
      Date.now(),
    );
    return { certificate, key };
  }

  /** Returns the nodes as their files describe them now, in the order of their ids. */
  async nodes(): Promise<[WrittenNode, ...WrittenNode[]]> {
    const ids = (await readdir(this.#root)).flatMap((name) => /^node-([1-9]\d*)$/.exec(name)?.[1] ?? []).map(Number);
    const [first, ...others] = await Promise.all(ids.toSorted((a, b) => a - b).map((id) => this.#node(id)));
    if (first === undefined)
      throw new UsageError(`${this.#root} has no folder of a node`, 'Put them back, or repeat the first command.');
    return [first, ...others];
  }

  async #node(id: number): Promise<WrittenNode> {
    const folder = folderOf({ id });
    const file = { path: this.pathOf(folder, 'logboom.yaml'), text: await this.read(folder, 'logboom.yaml') };
    const { configuration } = loadConfiguration({ file });
    const endpoint = parseEndpoint(`advertisedAddresses in ${file.path}`, configuration.advertisedAddresses[0] ?? '');
    return { id, ...endpoint, configuration, text: file.text };
  }

  async filesOf(folder: string): Promise<Files> {
    const files: Record<string, Buffer> = {};
    for (const name of await readdir(this.pathOf(folder))) {
      const file = this.pathOf(folder, name);
      if ((await stat(file)).isFile()) files[name] = await readFile(file);
    }
    return files;
  }

  async create(folder: string, files: Files): Promise<void> {
    await this.#staged(files, (staging) =>
      rename(staging, this.pathOf(folder)).catch((error: unknown) => {
        if (!this.has(folder)) throw error;
        throw new UsageError(`another run has just written ${this.pathOf(folder)}`, 'Run the command again.');
      }),
    );
  }

  async replace(folder: string, name: string, text: string): Promise<void> {
    await this.#staged({ [name]: text }, (staging) => rename(path.join(staging, name), this.pathOf(folder, name)));
  }

  /** Every file is private, because a configuration too can hold a secret, such as a webhook's URL. */
  async #staged(files: Files, publish: (staging: string) => Promise<void>): Promise<void> {
    await mkdir(this.#root, { recursive: true, mode: 0o700 });
    const staging = await mkdtemp(this.pathOf(stagingPrefix));
    try {
      for (const [name, content] of Object.entries(files))
        await writeFile(path.join(staging, name), content, { mode: 0o600, flush: true });
      await publish(staging);
    } finally {
      await rm(staging, { recursive: true, force: true });
    }
  }
}
