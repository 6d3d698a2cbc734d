/** Time, randomness, checksums and disk of the real world. The server adds compressor, logger and metrics. */
import { randomFillSync, webcrypto } from 'node:crypto';
import { crc32 } from '@node-rs/crc32';
import type { Environment } from '../base/ports/environment.js';
import type { Random } from '../base/ports/random.js';
import { withShortCrc32 } from '../base/short-crc32.js';
import { nodeClock } from './node-clock.js';
import { nodeDisk } from './node-disk.js';

/** The operating system's generator, taken in pages: a call of its own for each number would cost microseconds. */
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
  // The same sum as zlib's, three times as fast: Node's is built without the processor's instructions for it.
  crc32: withShortCrc32(crc32),
  // The only hash of Node that runs on a thread of its pool.
  sha256: async (bytes) => Buffer.from(await webcrypto.subtle.digest('SHA-256', bytes)).toString('hex'),
};
