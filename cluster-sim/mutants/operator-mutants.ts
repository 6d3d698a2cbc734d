/** The source mutants of what keeps an operator's mistakes from costing records. They run in the profile `operator`. */
import { remove, replace } from './patches.js';
import type { ProvenMutant } from './sealing-mutants.js';

const historyGuard = 'src/core/partition/repository/history-guard.ts';

export const operatorMutants = {
  'any-repository-will-do': {
    description: 'a node takes whatever lies at the configured location for the repository',
    provenBy: 'only-the-pinned-repository-counts',
    patches: [
      replace('src/core/partition/archive/repository-access.ts', "pinnedId === '' || seenId === pinnedId", 'true'),
    ],
  },
  'copies-share-a-prefix': {
    description: 'a backup that is put back, or a clone, goes on writing under the prefix of its original',
    provenBy: 'one-history-a-prefix',
    patches: [
      replace(
        historyGuard,
        'if (pin?.isKnown !== false) return pin !== undefined;',
        'if (pin?.isKnown !== false) return false;',
      ),
      replace(historyGuard, 'this.#isForeignClaim(stored) || this.#isForeignSnapshot(confirmedLsn)', 'false'),
    ],
  },
  'recovery-starts-over': {
    description: 'the recovery of a topic ignores what another run has copied since its plan',
    provenBy: 'nothing-is-there-twice',
    patches: [replace('src/services/recovery/copy.ts', 'difference(wanted, saved.copied)', '[wanted]')],
  },
  'half-recovered-topics-are-read': {
    description: 'a deleted topic can be read while its records are still coming back',
    provenBy: 'topics-are-whole',
    patches: [remove('src/core/streams/state/stream-table.ts', '|| isRecovering(stream)')],
  },
  'recovery-ignores-erasures': {
    description: 'the recovery of a topic does not name the erasures that came after its deletion',
    provenBy: 'erased-records-are-hidden',
    patches: [replace('src/services/recovery/snapshot-shard.ts', 'erasures.filter(isLater)', '[]')],
  },
  'old-disks-vote': {
    description: 'a node ignores that a peer has seen a newer mark of its disk',
    provenBy: 'no-votes-from-the-past',
    patches: [replace('src/server/cluster/rollback/rollback-guard.ts', 'if (covers(own, seen)) return;', 'return;')],
  },
  'clone-keeps-the-old-addresses': {
    description: 'a clone falls back on the addresses in its metadata, which are those of its original',
    provenBy: 'clones-leave-the-original-alone',
    patches: [
      replace('src/server/cluster/peers/installation.ts', 'this.#record.leftBehind.includes(address)', 'false'),
    ],
  },
  'discards-lost-entries': {
    description: 'a replica with committed entries that its leader lacks is rebuilt, and its data is deleted',
    provenBy: 'committed-entries-are-kept',
    patches: [
      replace(
        'src/core/partition/manager/replica-storage.ts',
        'this.fenced.hasDiverged(partitionId, replicaId);',
        'false;',
      ),
    ],
  },
  'old-disks-keep-their-epochs': {
    description: 'streams keep their epochs when the cluster learns that it went back',
    provenBy: 'a-position-names-one-record',
    patches: [replace('src/server/cluster/rollback/new-epochs.ts', 'cuts: cuts.slice(from, to)', 'cuts: []')],
  },
  'state-reads-by-seq': {
    description: 'an instance of a state goes on at its seq, without the token that shows a stream that went back',
    provenBy: 'states-follow-one-history',
    patches: [replace('src/client/state/local-copy.ts', '...continuing(nextSeq, nextPage),', 'fromSeq: nextSeq,')],
  },
  'stamps-are-not-checked': {
    description: 'a page token is taken although the record before it is not the one that its reader saw',
    provenBy: 'every-record-reaches-the-group',
    patches: [replace('src/core/streams/read/stamp.ts', 'if (isSame) return', 'if (true) return')],
  },
  'member-follows-any-fork': {
    description: 'a member of a group goes on at its seq although the records before it are lost',
    provenBy: 'every-record-reaches-the-group',
    patches: [
      replace(
        'src/client/consume/shard-reader.ts',
        "if (seq <= Number(error.facts['fork_seq'])) {",
        'if (true) { this.#lease.pageToken = undefined;',
      ),
    ],
  },
  'export-trusts-names': {
    description: "an export takes another history's objects for its own",
    provenBy: 'archives-have-one-history',
    patches: [
      replace(
        'src/services/export/shard/fingerprints.ts',
        "appendMs)) ? 'same' : 'different';",
        "appendMs)) ? 'same' : 'same';",
      ),
    ],
  },
  'restore-takes-any-history': {
    description: 'a restore takes the first of several histories without asking',
    provenBy: 'one-history-a-prefix',
    patches: [replace('src/server/restore/make-plan.ts', 'if (others.length === 0) return only;', 'return only;')],
  },
  'evicts-what-one-node-sees': {
    description: 'a replica evicts a file although the node of another voter has another repository',
    provenBy: 'files-go-with-the-proof-of-a-trim',
    patches: [
      remove(
        'src/core/partition/repository/eviction-proof.ts',
        '&& voters.unverified(repositoryId, reports).length === 0',
      ),
    ],
  },
  'loss-takes-the-older-segments': {
    description: 'declaring a segment lost also loses those before it',
    provenBy: 'damage-costs-only-its-records',
    patches: [
      replace(
        'src/core/streams/commands/segment-commands.ts',
        'ids.has(id) && !isLost',
        'id <= Math.max(...ids) && !isLost',
      ),
    ],
  },
  'status-hides-lost-objects': {
    description: 'the status does not report a segment whose only copy is lost',
    provenBy: 'losses-are-named',
    patches: [
      remove(
        'src/server/api/diagnosis/sealing-findings.ts',
        '...partitions.flatMap((partition) => lostFindings(nodes, partition)),',
      ),
    ],
  },
  'erasure-purges-all-partitions': {
    description: 'an erasure deletes the older snapshots of partitions in which it has no match',
    provenBy: 'nothing-else-is-destroyed',
    patches: [
      replace(
        'src/services/erasure/removal/removal.ts',
        'this.#partitions = new Set(partitions);',
        'this.#partitions = new Set(parts.cluster.nodes.partitions.map(({ id }) => id).filter((id) => id > 0));',
      ),
    ],
  },
} satisfies Record<string, ProvenMutant>;
