/**
 * Seeds that found a real bug, one line each of what it was; `npm run sim -- stored` runs them. A later change of the simulator
 * may lead such a seed past its bug: it stays all the same, and a bug that matters has a test of its own beside.
 */
import type { Profile } from '../plan.js';

export interface StoredSeed {
  readonly seed: number;
  readonly profile: Profile;
  readonly durationMs: number;
  /** It was found when its profile had sealing. The others run without, as they did then. */
  readonly seals?: true;
  /** It was found with files of an outdated index, which the leaders reindex. */
  readonly reindexes?: true;
  /** It was found while segments were merged. */
  readonly merges?: true;
  /** Without this, its operator deletes and recovers no topic. */
  readonly deletes?: true;
  /** Without this, no group, export or state runs through its operator's mistakes. */
  readonly holds?: true;
  readonly found: string;
}

export const storedSeeds: readonly StoredSeed[] = [
  {
    seed: 10,
    profile: 'wired',
    durationMs: 60_000,
    found:
      'a follower behind the memory of the log was never sent entries: nobody loaded what the core asked for (loading-log.ts)',
  },
  {
    seed: 7,
    profile: 'wired',
    durationMs: 60_000,
    found: 'a follower, or a leader just elected, answered STREAM_NOT_FOUND for a stream that it had not applied yet',
  },
  {
    seed: 33,
    profile: 'wired',
    durationMs: 60_000,
    found: 'a group of applied entries was larger than what the index takes in one write, and stopped the partition',
  },
  {
    seed: 1046,
    profile: 'wired',
    durationMs: 120_000,
    found:
      'in the simulator: a cut that was healed at the end of a run took back a later one when its time was over (network.ts)',
  },
  {
    seed: 130,
    profile: 'wired',
    durationMs: 600_000,
    found:
      'in the simulator: a node with a misdirected write was replaced twice at once, and its first replica stayed a voter (replacement.ts)',
  },
  {
    seed: 58,
    profile: 'wired',
    durationMs: 600_000,
    found:
      'a process died between making the directory of a store and syncing its name; later ones never synced it, and a power loss took the store (leveldb-store.ts)',
  },
  {
    seed: 79,
    profile: 'wired',
    durationMs: 600_000,
    found:
      'a replica forgot a configuration in a power loss, and counted votes of the one before, of which there was no majority any more (core-driver.ts)',
  },
  {
    seed: 32,
    profile: 'bootstrap',
    durationMs: 120_000,
    found:
      'in the simulator: imports waited two seconds for a flush every 2 KiB, and went slower than the log grew (draw-snapshots.ts)',
  },
  {
    seed: 187,
    profile: 'wired',
    durationMs: 600_000,
    found:
      'one write that failed, after the core had agreed to a snapshot, stopped the replica: it is written before that (installation.ts)',
  },
  {
    seed: 2,
    profile: 'cluster',
    durationMs: 120_000,
    found:
      "a node that asked a removed member to be let in was told of that one's removal, took it for its own, and ended (join-desk.ts)",
  },
  {
    seed: 14,
    profile: 'bootstrap',
    durationMs: 60_000,
    found:
      'the leader of a group that could commit nothing waited for a checkpoint, and the replica that it lacked for its state (snapshot-sender.ts)',
  },
  {
    seed: 9,
    profile: 'churn',
    durationMs: 120_000,
    found:
      'the leader of a quiet group came back as another replica on the same node: its followers no longer knew its node, and slept on (replica.ts)',
  },
  {
    seed: 3,
    profile: 'wired',
    durationMs: 600_000,
    found:
      'in the simulator: a process that died in the middle of a turn set a timer in it, which ran in the next process (node-clock.ts)',
  },
  {
    seed: 20,
    profile: 'cluster',
    durationMs: 60_000,
    found:
      'in the simulator: entries applied once more to a store that was reopened took the checker back to an earlier configuration (cluster-checker.ts)',
  },
  {
    seed: 165,
    profile: 'wired',
    durationMs: 60_000,
    found:
      'in the simulator: two leaders in turn confirmed a snapshot in copies of the repository, and the checker missed that in the original (archive-checker.ts)',
  },
  {
    seed: 171,
    profile: 'wired',
    durationMs: 600_000,
    found:
      'a damaged value ended the start of a replica half-way, and a part of its log that was being read told what was there of it (replica.ts)',
  },
  {
    seed: 22,
    profile: 'churn',
    durationMs: 60_000,
    found:
      'in the simulator: slow writes of a store on a slow disk were slower by both, and held one up for minutes after the end (simulated-ordered-store.ts)',
  },
  {
    seed: 7,
    profile: 'bootstrap',
    durationMs: 60_000,
    found:
      'a snapshot that could not be read in the moment in which it was put in place stopped the replica for good (processor.ts)',
  },
  {
    seed: 342,
    profile: 'cluster',
    durationMs: 60_000,
    found:
      'in the simulator: a snapshot of the metadata from before it held the cluster was looked for in the wrong place (cluster.ts)',
  },
  {
    seed: 68,
    profile: 'cluster',
    durationMs: 60_000,
    found:
      'a node that came back with a new disk, after its replica of the metadata had been given away, was taken for dead and got no other (join-desk.ts)',
  },
  {
    seed: 97,
    profile: 'cluster',
    durationMs: 60_000,
    found:
      'a node that learned during its start that its replica of a partition was replaced took the old one for that partition, and never served as the leader of it (cluster-member.ts)',
  },
  {
    seed: 193,
    profile: 'wired',
    durationMs: 600_000,
    found:
      'in the simulator: a rename that was not synced in a directory since removed took place in the next one of its name (simulated-file-system.ts)',
  },
  {
    seed: 47,
    profile: 'swarm',
    durationMs: 600_000,
    found:
      'a tail of a single node waited for ever on a connection that was accepted and never spoken on (channels.ts)',
  },
  {
    seed: 16,
    profile: 'swarm',
    durationMs: 600_000,
    found: 'in the simulator: creations and deletions of open outcome left a history undecided (linearizability.ts)',
  },
  {
    seed: 71,
    profile: 'swarm',
    durationMs: 600_000,
    found:
      'in the simulator: a disk that was damaged before its cluster began was forgotten, and a second one damaged (fault-budget.ts)',
  },
  {
    seed: 130,
    profile: 'swarm',
    durationMs: 600_000,
    found:
      'in the simulator: the term that an installation had written was not expected after a crash (replica-record.ts)',
  },
  {
    seed: 134,
    profile: 'swarm',
    durationMs: 600_000,
    found: 'a change of a topic failed for good when the replica of a shard moved away meanwhile (topic-changes.ts)',
  },
  {
    seed: 12,
    profile: 'wired',
    durationMs: 600_000,
    found:
      'in the simulator: a process died before it synced the name of a new database, and no later one synced it (node-stores.ts)',
  },
  {
    seed: 185,
    profile: 'swarm',
    durationMs: 600_000,
    found:
      'in the simulator: the error of a damaged node reached its client after the disk was replaced, and was taken for a bug (cluster.ts)',
  },
  {
    seed: 7034,
    profile: 'groups',
    durationMs: 60_000,
    found: 'in the simulator: two leases that began at the same position were counted as one (delivery-book.ts)',
  },
  {
    seed: 880126,
    profile: 'groups',
    durationMs: 60_000,
    found: 'a client went back and forth between an isolated node and the dead leader that it named (routes.ts)',
  },
  {
    seed: 880098,
    profile: 'exports',
    durationMs: 60_000,
    found: 'a refused creation deleted its marker late, after the next export had adopted it (creation.ts)',
  },
  {
    seed: 721389219,
    profile: 'exports',
    durationMs: 60_000,
    found: 'a client stayed with an isolated node, at which every call ran into its deadline (routes.ts)',
  },
  {
    seed: 9024,
    profile: 'tiering',
    durationMs: 60_000,
    seals: true,
    found:
      'a read of the store failed just after an archive entry was applied, and stopped the replica (committed-archive.ts)',
  },
  {
    seed: 1075772769,
    profile: 'erasure',
    durationMs: 60_000,
    seals: true,
    found:
      'a repair deleted a damaged object, and that request arrived again when the mended object was the only copy (segment-objects.ts)',
  },
  {
    seed: 55130057,
    profile: 'erasure',
    durationMs: 60_000,
    seals: true,
    found:
      'in the simulator: a replica had to have a file that a confirmed, unarchived snapshot called remote (tier-checker.ts)',
  },
  {
    seed: 55110044,
    profile: 'sealing',
    durationMs: 60_000,
    seals: true,
    found:
      'in the simulator: a healed node with a tiny buffer applied a few entries for each of its slow flushes (ending.ts)',
  },
  {
    seed: 61300097,
    profile: 'sealing',
    durationMs: 60_000,
    seals: true,
    found:
      'in the simulator: on a healed node without a buffer, each step of a topic change waited for a slow flush (node-settings.ts)',
  },
  {
    seed: 61300035,
    profile: 'tiering',
    durationMs: 60_000,
    seals: true,
    found:
      'in the simulator: a new replica had to serve a remote segment before it knew that it was archived (tier-checker.ts)',
  },
  {
    seed: 61300022,
    profile: 'swarm',
    durationMs: 600_000,
    seals: true,
    found: 'in the simulator: a full node had to keep the files of an import that it abandoned (segment-checker.ts)',
  },
  {
    seed: 61400022,
    profile: 'tiering',
    durationMs: 60_000,
    seals: true,
    found:
      'the collector deleted the last sound object of a segment whose named object was damaged but had the right size (spare-objects.ts)',
  },
  {
    seed: 61700066,
    profile: 'wired',
    durationMs: 600_000,
    found:
      'a snapshot request during an installation matched the log that was already reset, and committed the old one (protocol.ts)',
  },
  {
    seed: 61700076,
    profile: 'erasure',
    durationMs: 60_000,
    seals: true,
    found: 'a power loss brought back a file that an erasure had deleted from the cache (cache-files.ts)',
  },
  {
    seed: 77000066,
    profile: 'operator',
    durationMs: 10_000,
    seals: true,
    found:
      'a snapshot that began before the node had its metadata went to a repository that was not pinned (archiver.ts)',
  },
  {
    seed: 77000130,
    profile: 'operator',
    durationMs: 10_000,
    seals: true,
    found: 'one misread object made a restore fall back on an older snapshot (restore-partition.ts, make-plan.ts)',
  },
  {
    seed: 77000218,
    profile: 'operator',
    durationMs: 10_000,
    seals: true,
    reindexes: true,
    found:
      'a reindexed file that no snapshot had was declared lost, though the repository had the one before (rebuild.ts)',
  },
  {
    seed: 84000010,
    profile: 'operator',
    durationMs: 10_000,
    seals: true,
    reindexes: true,
    merges: true,
    found:
      "after one failed read, a fork replaced intact segments by its clone's, which lacked erased records (takeover.ts)",
  },
  {
    seed: 9093,
    profile: 'operator',
    durationMs: 3000,
    seals: true,
    merges: true,
    found: 'after a rollback, a replica that lagged installed a snapshot of the lost history (bootstrap.ts)',
  },
  {
    seed: 1728321222,
    profile: 'bad-node',
    durationMs: 20_000,
    seals: true,
    reindexes: true,
    merges: true,
    found: "an unreachable node waited for its next calm check when a peer's report was missing (peer-checks.ts)",
  },
  {
    seed: 1556307923,
    profile: 'groups',
    durationMs: 60_000,
    seals: true,
    reindexes: true,
    merges: true,
    found: "after a power loss, pings on its peers' old connections made a node unfit (receiver-check.ts)",
  },
];
