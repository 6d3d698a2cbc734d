/** Flattens the table of settings, and derives each setting's flag and environment variable from its key. */
import type { Setting } from './setting-kinds.js';
import { settings, type SettingTree } from './settings.js';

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
