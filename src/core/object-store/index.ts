export type { GuardedObjectStore } from './guarded.js';
export { parseObjectStoreLocation, urlForms, type ObjectStoreLocation } from './location.js';
export { loadS3, openGuardedObjectStore, openObjectStore, type OpeningOptions } from './open.js';
export { probePutIfAbsent } from './probe.js';
export * from './types.js';
