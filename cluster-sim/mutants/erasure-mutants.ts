/** The source mutants of erasure. They run in the profile `erasure`. */
import { remove, replace } from './patches.js';
import type { ProvenMutant } from './sealing-mutants.js';

export const erasureMutants = {
  'readers-ignore-marks': {
    description: 'a reader gets an erased record until its segment is rewritten',
    provenBy: 'erased-records-are-hidden',
    patches: [replace('src/core/streams/read/batch-source.ts', 'sealed?.marksOf(streamId) ?? []', '[] as never[]')],
  },
  'erasure-takes-the-next-record': {
    description: 'a mark also empties the record behind it',
    provenBy: 'erasure-changes-no-other-record',
    patches: [
      replace(
        'src/core/streams/read/erased-batches.ts',
        'flags[index] === 1',
        'flags[index] === 1 || flags[index - 1] === 1',
      ),
    ],
  },
  'purge-keeps-spare-logs': {
    description: 'a purge leaves the recycled files of the write-ahead log as they are',
    provenBy: 'erased-bytes-are-gone',
    patches: [remove('src/core/wal/segment-supply.ts', 'if (segment.sequence <= this.oldThrough) this.old.add(name);')],
  },
  'purge-keeps-deleted-values': {
    description: 'a purge does not rewrite the files of the database of records',
    provenBy: 'erased-bytes-are-gone',
    patches: [remove('src/core/state-store/records/records-store.ts', 'this.#noteUnpurged(runsOf(lsns));')],
  },
  'purge-keeps-retired-objects': {
    description: 'a purge leaves the objects of replaced segments to the collector',
    provenBy: 'erased-bytes-are-gone',
    patches: [
      remove('src/core/snapshot/gc/sweep.ts', '...below(prefixes.segments, inventory.segments.filter(isRetired)),'),
    ],
  },
} satisfies Record<string, ProvenMutant>;
