/** Merges the settings from the file and the flags, at startup and whenever the file changes. */
import { stat } from 'node:fs/promises';
import path from 'node:path';
import { LogboomError } from '../../../lib/base/errors.js';
import type { ConfigField } from '../../../server/pipelines/field.js';
import { readSmallFile } from '../../../server/pipelines/small-file.js';
import { readPath, type LocalPlace } from '../../../server/pipelines/values.js';
import { mergeSettings, readSettings, type AgentSettings, type GivenSettings } from './settings.js';

/** The defaults that come from the environment. */
export interface Defaults {
  readonly home: string;
  readonly stateDir: string;
  readonly nodeName: string | undefined;
}

export class AgentConfiguration {
  readonly file: string | undefined;
  readonly #flags: GivenSettings;
  readonly #defaults: Defaults;
  /** The file's content at the last `load` and at the last poll; undefined when it could not be read. */
  #loaded: string | undefined;
  #seen: string | undefined;

  constructor(file: string | undefined, flags: GivenSettings, defaults: Defaults) {
    this.file = file === undefined ? undefined : path.resolve(file);
    this.#flags = flags;
    this.#defaults = defaults;
  }

  /** @throws LogboomError CONFIGURATION_INVALID */
  async load({ isDryRun = false } = {}): Promise<AgentSettings> {
    const settings = await this.#read((root, place) => {
      const own = readSettings(root, place, isDryRun);
      const taken = own.pipelines.find(({ name }) => this.#flags.pipelines.some((other) => other.name === name));
      if (taken) root.refuse(`the pipeline of the command line is named ${taken.name}; rename the one in this file`);
      return mergeSettings(own, this.#flags);
    });
    const { stateDir, nodeName } = this.#defaults;
    const given = settings ?? this.#flags;
    return { stateDir, ...given, containers: { ...(nodeName !== undefined && { nodeName }), ...given.containers } };
  }

  /**
   * Returns the state directory, even if the file's other settings are invalid.
   * @throws LogboomError CONFIGURATION_INVALID
   */
  async stateDirectory(): Promise<string> {
    const inFile = (root: ConfigField, place: LocalPlace): string | undefined => {
      const field = new Map(root.value === null ? [] : root.entries()).get('stateDir');
      return field && readPath(field, place);
    };
    return this.#flags.stateDir ?? (await this.#read(inFile)) ?? this.#defaults.stateDir;
  }

  /** Works like `load`, but refuses a configuration with nothing to collect. */
  async loadRunnable(): Promise<AgentSettings> {
    const settings = await this.load();
    if (settings.pipelines.length > 0 || settings.group !== undefined) return settings;
    const problem = `${this.file ?? 'the command line'} has nothing to collect: it needs "pipelines" or a "group"`;
    throw new LogboomError('CONFIGURATION_INVALID', problem);
  }

  /**
   * Returns true once two consecutive polls see the same new content, so that a half-written file is not loaded.
   * Content is compared because editors and Kubernetes replace files and links in ways that a watch misses.
   */
  async hasChanged(): Promise<boolean> {
    const { file } = this;
    if (file === undefined) return false;
    const stats = await stat(file).catch(() => undefined);
    // A pipe can be read only once.
    if (stats?.isFile() === false) return false;
    const before = this.#seen;
    this.#seen = (await readSmallFile(file).catch(() => undefined))?.toString('latin1');
    return this.#seen === before && this.#seen !== this.#loaded;
  }

  /** Returns undefined if no file is configured. */
  async #read<Result>(read: (root: ConfigField, place: LocalPlace) => Result): Promise<Result | undefined> {
    const { file } = this;
    if (file === undefined) return undefined;
    this.#loaded = undefined;
    const bytes = await readSmallFile(file);
    this.#loaded = bytes.toString('latin1');
    const { readYaml } = await import('../../../server/pipelines/yaml-file.js');
    return readYaml(file, bytes, (root) => read(root, { directory: path.dirname(file), home: this.#defaults.home }));
  }
}
