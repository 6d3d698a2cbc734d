/** The source mutants of sealed history. They run in the profile `sealing`, and each names the invariant that must catch it. */
import type { Invariant } from '../checkers/invariants.js';
import { after, before, remove, replace, type Patch } from './patches.js';

export interface ProvenMutant {
  readonly description: string;
  readonly provenBy: Invariant | 'no-liveness';
  readonly patches: readonly Patch[];
}

const judgeProducer = 'src/core/streams/commands/judge-producer.ts';
const segmentCommands = 'src/core/streams/commands/segment-commands.ts';
const segmentFiles = 'src/core/partition/segments/segment-files.ts';
const writer = 'src/core/snapshot/write/writer.ts';
const collector = 'src/core/snapshot/gc/collector.ts';

export const sealingMutants = {
  'sealed-repeat-is-refused': {
    description: 'a repeat of a sealed batch is refused, as if retention had deleted that',
    provenBy: 'sealing-changes-no-answer',
    patches: [replace(judgeProducer, 'tailSeq === stream.firstSeq || producer.lastSeq < stream.firstSeq', 'true')],
  },
  'sealed-repeat-does-not-fence': {
    description: 'a repeat of a sealed batch with a higher epoch leaves the old epoch in force',
    provenBy: 'sealing-changes-no-answer',
    patches: [after(judgeProducer, 'position.epoch > producer.epoch', '&& command.repeat === undefined')],
  },
  'retention-counts-whole-segments': {
    description: 'the deleted beginning of a segment still counts toward the size of its stream',
    provenBy: 'sealing-changes-no-answer',
    patches: [replace('src/core/streams/commands/set-first-seq.ts', '? command.bytesBefore', '? segment.bytesBefore')],
  },
  'segment-is-not-read-back': {
    description: 'a segment is uploaded with a flipped bit, and is not read back',
    provenBy: 'archived-segments-are-whole',
    patches: [
      replace('src/core/snapshot/write/segment-objects.ts', '[bytes]', '[bytes.with(0, bytes[0] ^ 1)]'),
      replace(
        'src/core/snapshot/write/segment-objects.ts',
        'if (await archive.isReadable(segment, signal))',
        'if (true)',
      ),
    ],
  },
  'segments-are-uploaded-again': {
    description: 'each snapshot uploads all of its segments',
    provenBy: 'archived-segments-are-whole',
    patches: [replace(writer, 'find(sealed)', "{ state: 'none' }")],
  },
  'apply-looks-for-the-file': {
    description: 'the entry that seals a segment looks at the directory of the files',
    provenBy: 'apply-needs-no-segment',
    patches: [
      before(
        'src/core/partition/replica/replica.ts',
        'const stores = new StoreGenerations(parts.openStore);',
        'Object.assign(parts.machine.clearing ?? {}, { look: () => files.noteMissing(() => []) });',
      ),
      before(segmentCommands, 'clearing.sealedBelow(stream.id, segment.toSeq);', 'clearing.look().catch(() => {});'),
    ],
  },
  'apply-reads-sealed-batches': {
    description: 'apply answers a repeat from a sealed batch, if this replica has not deleted that yet',
    provenBy: 'apply-needs-no-segment',
    patches: [replace(judgeProducer, 'stored.firstSeq >= tailSeq', 'stored.firstSeq >= stream.firstSeq')],
  },
  'descriptor-is-not-hashed': {
    description: "a segment's descriptor is kept in memory only, outside of the hashed state",
    provenBy: 'apply-needs-no-segment',
    patches: [
      remove(
        'src/core/streams/state/segment-table.ts',
        'transaction.putIndex(segmentKey(segment.streamId, segment.toSeq), encodeSegmentValue(segment));',
      ),
    ],
  },
  'file-goes-before-the-flush': {
    description: "a retired segment's file is deleted before the entry that retired it is persisted",
    provenBy: 'segments-go-through-the-log',
    patches: [replace(segmentFiles, 'Math.min(persistedLsn,', 'Math.min(Number.MAX_SAFE_INTEGER,')],
  },
  'begun-file-is-swept': {
    description: 'the file of a segment that is begun but not sealed yet is deleted',
    provenBy: 'segments-go-through-the-log',
    patches: [remove(segmentFiles, '&& !claims.isBegun(id)')],
  },
  'named-segment-is-collected': {
    description: 'garbage collection does not see that manifests name segments',
    provenBy: 'needed-segments-stay',
    patches: [replace('src/core/snapshot/gc/named-chunks.ts', 'place } of segments)', 'place } of [])')],
  },
  'segment-goes-without-grace': {
    description: 'a segment that no manifest names is deleted at once',
    provenBy: 'needed-segments-stay',
    patches: [
      replace(
        collector,
        'observe(memory.chunks, useless, beganMs)',
        '[...observe(memory.chunks, useless, beganMs), ...[...useless].filter((name) => name.startsWith(segmentsFolder))]',
      ),
    ],
  },
  'release-without-the-file': {
    description: 'a replica deletes sealed batches although it does not have their file',
    provenBy: 'replicas-read-their-own-disks',
    patches: [remove('src/core/streams/retention/physical-deletion.ts', '&& budget.hasFile?.(segment) === true')],
  },
  'install-without-the-files': {
    description: 'a replica installs a snapshot before it has the segments',
    provenBy: 'replicas-read-their-own-disks',
    patches: [remove('src/core/snapshot/restore/restorer.ts', 'await this.#fetchSegments(missing);')],
  },
  'seal-without-a-quorum': {
    description: 'a leader seals a segment of which it has the only file',
    provenBy: 'sealed-is-on-a-durable-quorum',
    patches: [replace('src/core/sealing/seal.ts', 'isQuorum(replica.confState, (id) => holders.has(id))', 'true')],
  },
  'segment-is-not-synced': {
    description: "a segment's file gets its name without a sync",
    provenBy: 'sealed-is-on-a-durable-quorum',
    patches: [remove(segmentFiles, 'await file.datasync();')],
  },
  'begun-segment-is-left': {
    description: 'a leader does not abort the segments that its predecessor has begun',
    provenBy: 'no-liveness',
    patches: [remove('src/core/sealing/sealer.ts', 'await this.#abortOthers();')],
  },
} satisfies Record<string, ProvenMutant>;
