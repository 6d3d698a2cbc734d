/** The settings of exports. */
import { integer, locations } from './setting-kinds.js';

export const exportSettings = {
  export: {
    allowedLocations: locations({
      default: [],
      description:
        'Directories and prefixes of buckets at or below which exports may write: absolute paths, file:///path, gs://bucket/prefix, azure://account/container/prefix or s3://bucket/prefix?region=... Give every node the same list. Without any, no export can be created.',
    }),
    concurrentFiles: integer({
      default: 2,
      min: 1,
      max: 64,
      description:
        'Maximum number of export files that the node builds at a time. One export may use half of them, and at least one.',
    }),
  },
} as const;
