import type { Clock } from './clock.js';
import type { Compressor } from './compressor.js';
import type { Disk } from './disk.js';
import type { Logger } from './logger.js';
import type { Metrics } from './metrics.js';
import type { Random } from './random.js';

/** Computes the CRC-32 of zlib and Ethernet, continued from `seed`. */
export type Crc32 = (bytes: Uint8Array, seed?: number) => number;

/** Computes SHA-256 in hex, off the JavaScript thread. The caller must not change the bytes until it resolves. */
export type Sha256 = (bytes: Uint8Array) => Promise<string>;

/** Everything from outside the process that the server's code may touch. `server/` makes the real one, the simulator its own. */
export interface Environment {
  readonly clock: Clock;
  readonly random: Random;
  readonly disk: Disk;
  readonly compressor: Compressor;
  readonly crc32: Crc32;
  readonly sha256: Sha256;
  readonly logger: Logger;
  readonly metrics: Metrics;
}
