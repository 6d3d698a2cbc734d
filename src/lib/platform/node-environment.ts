/** Provides the real clock, randomness, checksums and disk. The server adds compressor, logger and metrics. */
import { randomFillSync, webcrypto } from 'node:crypto';
import { crc32 } from '@node-rs/crc32';
import type { Environment } from '../base/ports/environment.js';
import type { Random } from '../base/ports/random.js';
import { withShortCrc32 } from '../base/short-crc32.js';
import { nodeClock } from './node-clock.js';
import { nodeDisk } from './node-disk.js';

/** Reads the operating system's generator a page at a time, because a call for each number would cost microseconds. */
export const nodeRandom: Random = {
  nextUint32() {
    if (randomNext === randomPage.length) {
      randomFillSync(randomPage);
      randomNext = 0;
    }
    return randomPage[randomNext++] as number;
  },
};
const randomPage = new Uint32Array(256);
let randomNext = randomPage.length;

/** The pieces of {@link Environment} that need no configuration. */
export const nodeEnvironmentParts: Pick<Environment, 'clock' | 'random' | 'disk' | 'crc32' | 'sha256'> = {
  clock: nodeClock,
  random: nodeRandom,
  disk: nodeDisk,
  // This gives the same checksum as Node's zlib, which is built without the processor's CRC instructions, at three
  // times the speed.
  crc32: withShortCrc32(crc32),
  // WebCrypto has the only hash in Node that runs on the thread pool.
  sha256: async (bytes) => Buffer.from(await webcrypto.subtle.digest('SHA-256', bytes)).toString('hex'),
};
