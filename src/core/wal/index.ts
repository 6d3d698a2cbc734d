export { Wal } from './wal.js';
export { defaultWalOptions, type WalOptions } from './options.js';
export type * from './types.js';
export { isWalFile } from './segment.js';
export { readStoppedWal, type StoppedLog, type StoppedWal } from './stopped-wal.js';
