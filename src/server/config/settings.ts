/**
 * The table of a node's settings, assembled from the `*-settings.ts` files in the order of docs/reference/configuration.md. The
 * configuration file, the flags, the environment variables, that page and the type {@link Configuration} all derive from it.
 */
import { clusterSettings } from './cluster-settings.js';
import { listenerSettings } from './listener-settings.js';
import { logSettings, nodeSettings, runtimeSettings } from './node-settings.js';
import { newTopicSettings } from './new-topic-settings.js';
import { serviceSettings } from './service-settings.js';
import { requestSettings } from './request-settings.js';
import { historySettings } from './history-settings.js';
import { securitySettings } from './security-settings.js';
import type { Setting } from './setting-kinds.js';
import { snapshotSettings } from './snapshot-settings.js';
import { storageSettings } from './storage-settings.js';

export const settings = {
  ...nodeSettings,
  ...clusterSettings,
  ...securitySettings,
  ...listenerSettings,
  ...newTopicSettings,
  ...serviceSettings,
  ...requestSettings,
  ...storageSettings,
  ...snapshotSettings,
  ...historySettings,
  ...runtimeSettings,
  ...logSettings,
} as const satisfies SettingTree;

export interface SettingTree {
  readonly [key: string]: Setting<unknown> | SettingTree;
}

type ValuesOf<Tree> = {
  readonly [Key in keyof Tree]: Tree[Key] extends Setting<infer Value> ? Value : ValuesOf<Tree[Key]>;
};

/** The settings in force. Paths of keys are those of the table: `configuration.wal.segmentBytes`. */
export type Configuration = ValuesOf<typeof settings>;

/** A setting with its names in all sources. */
export interface SettingEntry {
  /** The key in the configuration file, such as `wal.segmentBytes`. */
  readonly key: string;
  /** The flag, such as `--wal-segment-bytes`. */
  readonly flag: string;
  /** A shorter flag that means the same. */
  readonly shortFlag?: string;
  /** The environment variable, such as `LOGBOOM_WAL_SEGMENT_BYTES`. */
  readonly variable: string;
  readonly setting: Setting<unknown>;
}

function isSetting(node: Setting<unknown> | SettingTree): node is Setting<unknown> {
  return 'schema' in node;
}

const shortFlags: Readonly<Record<string, string>> = { 'cluster.join': '--join' };

function entriesOf(tree: SettingTree, prefix: string): SettingEntry[] {
  return Object.entries(tree).flatMap(([name, node]) => {
    const key = `${prefix}${name}`;
    if (!isSetting(node)) return entriesOf(node, `${key}.`);
    const words = key.replaceAll('.', '-').replaceAll(/([A-Z])/g, '-$1');
    return [
      {
        key,
        flag: `--${words.toLowerCase()}`,
        ...(shortFlags[key] === undefined ? {} : { shortFlag: shortFlags[key] }),
        variable: `LOGBOOM_${words.toUpperCase().replaceAll('-', '_')}`,
        setting: node,
      },
    ];
  });
}

/** The table as a list, in its order. */
export const settingEntries: readonly SettingEntry[] = entriesOf(settings, '');
