/** Configuration of a node. */
export {
  advertisedLinkAddress,
  hoursKeptOf,
  recoverableMsOf,
  isListed,
  linkListenAddress,
  nodesMax,
  replicationFactorOf,
  trimModeOf,
} from './validation.js';
export { exposureViolations, listenerAddress } from './listener-validation.js';
export type { ListenerName, TokenlessListener } from './listener-settings.js';
export { loadConfiguration } from './load.js';
export type { ConfigurationSources } from './load.js';
export { settingEntries } from './settings.js';
export type { SettingEntry } from './settings.js';
export type { Configuration } from './settings.js';
export type { ListedNode } from './setting-kinds.js';
export { memoryBytesMin } from './sizing.js';
