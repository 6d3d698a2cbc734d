export { parseObjectStoreLocation } from './location.js';
export { loadS3, openObjectStore } from './open.js';
export { probePutIfAbsent } from './probe.js';
export * from './types.js';
