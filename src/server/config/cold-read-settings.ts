/** The settings for reading history that only the snapshot repository has. */
import { bytes, integer } from './setting-kinds.js';
import { mib } from './setting-units.js';

export const coldReadSettings = {
  coldReads: {
    cacheBytes: bytes({
      default: 1024 * mib,
      min: 0,
      max: 2 ** 44,
      description:
        'Disk space in the data directory for what was read of segments in the snapshot repository. The cache never exceeds it, and shrinks when the disk is nearly full. 0 keeps nothing on the disk.',
    }),
    memoryBytes: bytes({
      default: 128 * mib,
      min: mib,
      max: 2 ** 36,
      description:
        'Memory for downloads of such segments, until they are in the cache. Searches have as much again for the ranges that they work on. Further ones wait.',
    }),
    requests: integer({
      default: 64,
      min: 1,
      max: 192,
      description:
        'Requests that readers have in flight to the snapshot repository. A large one counts as up to eight. Snapshots do not count.',
    }),
  },
};
