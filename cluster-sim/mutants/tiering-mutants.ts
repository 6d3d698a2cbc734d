/** The source mutants of history that leaves the disks. They run in the profile `tiering`. */
import { remove, replace } from './patches.js';
import type { ProvenMutant } from './sealing-mutants.js';

const tiers = 'src/core/sealing/tiers.ts';
const remoteReads = 'src/core/partition/repository/remote-reads.ts';
/** The server's own assertion would fire first, and these mutants are to prove the simulator's checkers. */
const withoutAssertion = remove(tiers, 'this.#assertEvictable(segment);');

export const tieringMutants = {
  'evicts-before-archived': {
    description: 'a replica evicts the file of a segment that no archived snapshot names',
    provenBy: 'files-go-only-when-archived',
    patches: [
      withoutAssertion,
      remove(tiers, '&& segments.remote.holds(segment)'),
      replace(tiers, 'await replica.segments.remote.isKept(segment, signal)', 'true'),
    ],
  },
  'evicts-without-reading-back': {
    description: 'a replica trusts the manifest, and does not read the object before it evicts its file',
    provenBy: 'files-go-only-when-archived',
    patches: [replace(remoteReads, 'await archived.archive.isReadable(object, signal)', 'true')],
  },
  'evicts-without-being-asked': {
    description: 'a replica evicts the archived files of a stream that has no local limits',
    provenBy: 'files-go-only-when-asked',
    patches: [
      withoutAssertion,
      remove(tiers, '|| !isTiered(stream.config)'),
      replace(tiers, 'Math.max(seq,', 'Math.max(isTiered(stream.config) ? seq : stream.nextSeq,'),
    ],
  },
  'evicts-within-the-limits': {
    description: 'a replica evicts files that are younger than the local age',
    provenBy: 'files-go-only-when-asked',
    patches: [replace(tiers, '+ localAgeMs <= nowMs', '<= nowMs')],
  },
  'install-skips-all-files': {
    description: 'a snapshot lets a replica do without the files of streams that have no local limits',
    provenBy: 'replicas-read-their-own-disks',
    patches: [replace('src/core/streams/state/logical-view.ts', 'if (isTiered(config)) tiered', 'tiered')],
  },
  'files-never-return': {
    description: 'the files that were evicted are not fetched again when the limits are removed',
    provenBy: 'no-liveness',
    patches: [replace(tiers, 'return returned.flat();', 'return [];')],
  },
} satisfies Record<string, ProvenMutant>;
