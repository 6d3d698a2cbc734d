/** Configuration of a node. */
export {
  advertisedLinkAddress,
  hoursKeptOf,
  isListed,
  linkListenAddress,
  replicationFactorOf,
  trimModeOf,
} from './validation.js';
export { exposureViolations, listenerAddress } from './listener-validation.js';
export type { ListenerName } from './listener-settings.js';
export { loadConfiguration } from './load.js';
export type { ConfigurationSources } from './load.js';
export { settingEntries } from './settings.js';
export type { Configuration, SettingEntry } from './settings.js';
export type { ListedNode } from './setting-kinds.js';
