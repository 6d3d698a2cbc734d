/** Configuration of a node. */
export {
  advertisedLinkAddress,
  entryOverheadBytes,
  hoursKeptOf,
  isListed,
  linkListenAddress,
  nodesMax,
  recoverableMsOf,
  replicationFactorOf,
  trimModeOf,
} from './validation.js';
export { exposureViolations, listenerAddress } from './listener-validation.js';
export { listenerPortOffsets, type ListenerName, type TokenlessListener } from './listener-settings.js';
export { loadConfiguration } from './load.js';
export type { ConfigurationSources } from './load.js';
export { settingEntries, settings } from './settings.js';
export type { SettingEntry } from './settings.js';
export type { Configuration } from './settings.js';
export type { ListedNode } from './setting-kinds.js';
export { memoryBytesMin } from './sizing.js';
export { isHttpUrl } from './named-receivers.js';
