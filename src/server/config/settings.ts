/**
 * The table of a node's settings, assembled from the `*-settings.ts` files in the order of docs/reference/configuration.md. The
 * configuration file, the flags, the environment variables, that page and the type {@link Configuration} all derive from it.
 */
import { alertSettings } from './alert-settings.js';
import { clusterSettings } from './cluster-settings.js';
import { coldReadSettings } from './cold-read-settings.js';
import { exportSettings } from './export-settings.js';
import { listenerSettings } from './listener-settings.js';
import { logSettings } from './log-settings.js';
import { newTopicSettings } from './new-topic-settings.js';
import { nodeSettings, runtimeSettings } from './node-settings.js';
import { querySettings } from './query-settings.js';
import { requestSettings } from './request-settings.js';
import { retentionSettings } from './retention-settings.js';
import { sealingSettings } from './sealing-settings.js';
import { securitySettings } from './security-settings.js';
import type { Setting } from './setting-kinds.js';
import { snapshotSettings } from './snapshot-settings.js';
import { sqlSettings } from './sql-settings.js';
import { storageSettings } from './storage-settings.js';

export const settings = {
  ...nodeSettings,
  ...clusterSettings,
  ...securitySettings,
  ...listenerSettings,
  ...newTopicSettings,
  ...querySettings,
  ...sqlSettings,
  ...exportSettings,
  ...alertSettings,
  ...requestSettings,
  ...storageSettings,
  ...snapshotSettings,
  ...sealingSettings,
  ...coldReadSettings,
  ...retentionSettings,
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
