/** Lets a test say when the nodes of its process seal. They need `tinySegmentFlags`, and seal nothing in between. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { setTimeout as pause } from 'node:timers/promises';
import { RemoteReads } from '../../../src/core/partition/repository/remote-reads.js';
import { SegmentFiles } from '../../../src/core/partition/segments/segment-files.js';
import { RetentionSchedule } from '../../../src/core/retention/retention-schedule.js';
import type { RetentionTask } from '../../../src/core/retention/retention-task.js';
import { Candidates } from '../../../src/core/sealing/merger.js';
import { Sealer } from '../../../src/core/sealing/sealer.js';
import { Sealing } from '../../../src/core/sealing/sealing.js';
import { Tiers, type FileFacts } from '../../../src/core/sealing/tiers.js';
import type { SealedSegment } from '../../../src/core/streams/index.js';
import { isSystemStream, isUnlisted } from '../../../src/lib/base/shards.js';
import type { OwnStreamsReplica } from '../../../src/server/cluster/common/replicas.js';
import { patienceMs } from '../patience.js';

export class SealingControl {
  /** Those that run. */
  readonly replicas = new Set<OwnStreamsReplica>();
  /** How often somebody has turned to a file whose batches the store no longer has. */
  fileReads = 0;
  /** How often somebody has turned to the repository for a segment. */
  remoteReads = 0;
  /** By hash. */
  readonly #evicted = new Set<string>();
  readonly #released = new Set<string>();
  readonly #retentions = new Set<RetentionTask>();
  readonly #restores: (() => void)[] = [];
  readonly #isInMerge = new AsyncLocalStorage<true>();
  #waiting = 0;

  constructor(onReplica: (replica: OwnStreamsReplica) => void = () => {}) {
    const isAsked = (): boolean => this.#waiting > 0;
    this.#wrap(Sealer.prototype, 'round', (round) => (isAsked() ? round() : Promise.resolve()));
    this.#wrap(Sealing.prototype, 'add', (add, sealed, ...others) => {
      const replica = sealed as OwnStreamsReplica;
      const end = add(replica, ...others);
      this.replicas.add(replica);
      onReplica(replica);
      return () => (this.replicas.delete(replica), end());
    });
    this.#wrap(RetentionSchedule.prototype, 'add', (add, task) => (this.#retentions.add(task), add(task)));
    const counted = (path: string): string => {
      // A merge's own reads do not count, and its new file takes the place of released ones.
      if (this.#isInMerge.getStore()) this.#released.add(path);
      else if (this.#released.has(path)) this.fileReads += 1;
      return path;
    };
    this.#wrap(SegmentFiles.prototype, 'pathOf', (pathOf, segment) => counted(pathOf(segment)));
    this.#wrap(
      Tiers.prototype,
      'isRemote',
      (isRemote, segment) => this.#evicted.has(keyOf(segment)) || isRemote(segment),
    );
    this.#wrap(RemoteReads.prototype, 'readRange', (read, ...args) => ((this.remoteReads += 1), read(...args)));
    this.#wrap(RemoteReads.prototype, 'readWhole', (read, ...args) => ((this.remoteReads += 1), read(...args)));
  }

  /**
   * Has segments merged when a seal is over, and so while they are read. Few tests have enough of them for the rule, so a
   * segment that must stay is put behind them, which completes their run. A record is merged three times at most.
   */
  mergeEagerly(): void {
    this.#wrap(Sealer.prototype, 'merge', (merge) =>
      this.#waiting > 0 ? Promise.resolve() : this.#isInMerge.run(true, merge),
    );
    this.#wrap(Candidates.prototype, 'of', async (of, stream, segments, signal) => {
      const { length } = segments;
      (segments as SealedSegment[]).push(segments.at(-1)!);
      const stays = (at: number): boolean => at === length || segments[at]!.generation > 2;
      return (await of(stream, segments, signal)).map((one, at) => (stays(at) ? { ...one, size: Infinity } : one));
    });
    this.#restores.push(() => this.#isInMerge.disable());
  }

  restore(): void {
    for (const restore of this.#restores.splice(0)) restore();
  }

  async sealAll(): Promise<void> {
    await Promise.all(Array.from(this.replicas, (replica) => this.seal(replica)));
  }

  /** Resolves when the records that the leader has now are in files and gone from its store, or when it leads no more. */
  async seal(replica: OwnStreamsReplica): Promise<void> {
    const leads = (): boolean => this.replicas.has(replica) && replica.isLeader;
    if (!leads()) return;
    const streams = [...replica.machine.streams()].filter(
      (stream) => !isSystemStream(stream.name) && !isUnlisted(stream),
    );
    const ends = streams.map(({ id, nextSeq }) => ({ id, nextSeq }));
    const waitUntil = async (what: string, seqOf: (id: number) => number): Promise<void> => {
      const isLeft = ({ id, nextSeq }: (typeof ends)[number]): boolean =>
        Math.max(seqOf(id), replica.machine.streamById(id)?.firstSeq ?? Infinity) < nextSeq;
      for (const untilMs = performance.now() + patienceMs; leads() && ends.some(isLeft); await pause(5)) {
        if (performance.now() > untilMs) throw new Error(`partition ${replica.partitionId} was not ${what}`);
      }
    };
    this.#waiting += 1;
    await waitUntil('sealed', (id) => replica.machine.segments.of(id).at(-1)?.toSeq ?? 0).finally(
      () => (this.#waiting -= 1),
    );
    if (!leads()) return;
    const segments = [...replica.machine.segments.all()];
    if (segments.some(({ sealLsn }) => sealLsn > replica.lsns.persisted)) await replica.flush();
    await waitUntil('released', (id) => {
      const seq = replica.machine.clearing.storedFrom(id);
      const isDue = seq < (replica.machine.segments.of(id).at(-1)?.toSeq ?? 0);
      // A merge may have replaced the segment since the flush.
      const sealLsn = replica.machine.segments.of(id).above(seq)?.sealLsn ?? 0;
      if (sealLsn > replica.lsns.persisted) replica.flush().catch(() => {});
      if (isDue) for (const task of this.#retentions) task.beginRound();
      return seq;
    });
    // Asking for a path counts as a read, and this is none.
    const { fileReads } = this;
    for (const segment of segments) this.#released.add(replica.segments.files.pathOf(segment));
    this.fileReads = fileReads;
  }

  /** Archives the segments and deletes their files. The streams get no limits for that, because tests look at their settings. */
  async evict(replica: OwnStreamsReplica): Promise<void> {
    const { files, remote } = replica.segments;
    const leads = (): boolean => this.replicas.has(replica) && replica.isLeader;
    if (!leads()) return;
    const { clearing, segments } = replica.machine;
    const released = [...segments.all()].filter(
      (one) => files.has(one) && one.toSeq <= clearing.storedFrom(one.streamId),
    );
    for (const untilMs = performance.now() + patienceMs; !released.every((one) => remote.holds(one)); await pause(5)) {
      if (!leads()) return;
      await replica.snapshot().catch((error: unknown) => {
        if (performance.now() > untilMs) throw error;
      });
    }
    for (const segment of released) {
      this.#evicted.add(keyOf(segment));
      await files.evict(segment);
    }
  }

  /** Not `vi.spyOn`, which is undone after each test, while a node may serve a whole file. */
  #wrap<Key extends string, Owner extends Record<Key, (...args: never[]) => unknown>>(
    owner: Owner,
    key: Key,
    wrapper: (original: Owner[Key], ...args: Parameters<Owner[Key]>) => ReturnType<Owner[Key]>,
  ): void {
    const original = owner[key];
    owner[key] = function (this: Owner, ...args: Parameters<Owner[Key]>) {
      return wrapper(original.bind(this) as Owner[Key], ...args);
    } as Owner[Key];
    this.#restores.push(() => (owner[key] = original));
  }
}

const keyOf = ({ id, streamId, toSeq, fileBytes }: FileFacts): string => [id, streamId, toSeq, fileBytes].join();
