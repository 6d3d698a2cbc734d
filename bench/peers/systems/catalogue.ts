import { etcd } from './etcd/system.js';
import { jetStreams } from './jetstream/system.js';
import { kafkas } from './kafka/system.js';
import { logbooms } from './logboom/system.js';
import type { System } from './system.js';

export const systems: readonly System[] = [...logbooms, ...jetStreams, etcd, ...kafkas];
