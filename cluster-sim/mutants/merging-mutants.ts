/** The source mutants of merging. They run in the profile `merging`. */
import { before, replace } from './patches.js';
import type { ProvenMutant } from './sealing-mutants.js';

const rewriter = 'src/core/sealing/rewriter.ts';
const command = 'src/core/streams/commands/merge-segments.ts';
const choice = 'src/core/sealing/merge-choice.ts';

export const mergingMutants = {
  'merge-outlives-its-parts': {
    description: 'a merge is sealed although retention has retired one of its parts meanwhile',
    provenBy: 'merges-stand-for-their-parts',
    patches: [
      replace(
        command,
        'if (!areSame) return',
        'if (!areSame && parts.length > 0) return undefined;\n  if (!areSame) return',
      ),
    ],
  },
  'merge-begins-at-its-last-part': {
    description: 'a merged segment has the first append time of its last part',
    provenBy: 'merges-stand-for-their-parts',
    patches: [
      replace(
        rewriter,
        'facts: joinedRange(segments),',
        'facts: { ...joinedRange(segments), firstAppendTimeMs: segments.at(-1).firstAppendTimeMs },',
      ),
    ],
  },
  'merge-takes-each-new-segment': {
    description: 'each new segment is merged with all that came before it',
    provenBy: 'merges-are-few',
    patches: [
      replace(choice, 'from + growthMin <= candidates.length', 'from < candidates.length'),
      replace(choice, 'size >= growthMin * largest', 'at > from'),
    ],
  },
  'merge-undoes-an-erasure': {
    description: 'a merged file counts as free of the records that were erased while it was built',
    provenBy: 'erased-records-are-hidden',
    patches: [
      before(
        command,
        'streams.changed(stream);',
        'stream.erasures = { ...stream.erasures, marks: stream.erasures.marks.filter((mark) => mark.lsn < segment.id) };',
      ),
    ],
  },
  'lost-share-is-forgotten': {
    description: 'a search does not take back the share of a replica that is lost or late',
    provenBy: 'searches-find-each-record-once',
    patches: [
      replace('src/services/query/shard/share-jobs.ts', 'return this.#pending.frontier.add(parts);', 'return;'),
    ],
  },
} satisfies Record<string, ProvenMutant>;
