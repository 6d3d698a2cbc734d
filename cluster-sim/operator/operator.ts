/** The operator of one cluster: keeps its streams written, reads its status, and answers findings as docs/operate/recovery.md says. */
import type { Finding, LogboomClient, LogRecord } from '../../src/client/index.js';
import { isLogboomError } from '../../src/lib/base/errors.js';
import { Actor } from '../clients/actor.js';
import { keptStreams } from './draw-operator.js';
import type { LaterCluster } from './later-cluster.js';
import type { RecordBook } from './record-book.js';
import { Writer } from './writer.js';

/** The cluster has not come to what the operator waits for. */
export class NotYet extends Error {}

/** It has not come to that in time. */
export class Stuck extends Error {}

const deadlineMs = 10_000;
const patienceMs = 150_000;
/** Other faults go on for this long into a recovery. */
const faultsMs = 8000;
/** Without other faults, the status reports unreadable records within this time. */
const toldWithinMs = 30_000;
/** With these, `logboom status` exits with 1. */
const losses = ['SEGMENT_LOST', 'SEGMENT_MISSING'];
const troubles = [
  ...losses,
  'HISTORY_DIVERGED',
  'REPOSITORY_MISMATCH',
  'REPOSITORY_UNUSABLE',
  'SNAPSHOT_FAILED',
  'REPLICA_FAULT',
];

export class Operator extends Actor {
  declare readonly cluster: LaterCluster;
  readonly book: RecordBook;
  readonly client: LogboomClient;
  readonly writer: Writer;
  /** Whether another copy of the cluster has run since this one was last in order. */
  hasRival = false;
  hasForked = false;
  #findings: readonly Finding[] = [];
  #untoldSinceMs = Infinity;

  constructor(cluster: LaterCluster, book: RecordBook) {
    super({ cluster, id: 1, isRunning: () => true }, 'operator', `operator of ${cluster.name}`);
    this.book = book;
    this.client = this.startProcess().client;
    this.writer = new Writer(cluster, book);
  }

  /** Tries again until the work succeeds. @throws Stuck */
  async insist<Result>(what: string, work: () => Promise<Result> | Result): Promise<Result> {
    const { world } = this.cluster;
    const endMs = world.nowMs + patienceMs;
    for (;;) {
      try {
        return await work();
      } catch (error) {
        if (!this.isExpected(error)) throw error;
        this.cluster.remark(0, `operator: waits for ${what}: ${String(error)}`);
        const findings = this.#findings
          .filter(({ severity }) => severity !== 'note')
          .map(({ code, what: text }) => `\n  ${code}: ${text}`)
          .join('');
        if (world.nowMs > endMs) throw new Stuck(`${what}, in ${this.cluster.name}: ${String(error)}${findings}`);
        await world.sleep(this.random.between(300, 1000));
      }
    }
  }

  /** For a command that may well be refused. */
  async tryOnce(work: () => Promise<unknown>): Promise<void> {
    await this.attempt(work);
  }

  until(what: string, isSo: () => Promise<boolean> | boolean): Promise<void> {
    return this.insist(what, async () => {
      if (!(await isSo())) throw new NotYet('it is not so');
    });
  }

  async status(): Promise<readonly Finding[]> {
    const { cluster } = this;
    const { findings } = await this.client.cluster.diagnose({ deadlineMs });
    this.#findings = findings;
    for (const { code, what, details } of findings) {
      cluster.verdict.require(
        code !== 'HISTORY_DIVERGED' || this.hasRival,
        'one-history-a-prefix',
        () => `${cluster.name} has no copy, and reports: ${what}`,
      );
      if (code === 'RECORDS_LOST' || losses.includes(code))
        this.book.mark(
          { stream: details['stream'] ?? '', fromSeq: Number(details['from_seq']), toSeq: Number(details['to_seq']) },
          'isNamed',
        );
    }
    return findings;
  }

  /** Resolves when every record is read or named as lost, every partition has a new snapshot and is trimmed to it, and the status is clean. */
  async recover(): Promise<void> {
    const { cluster } = this;
    const timer = cluster.world.after(faultsMs, () => cluster.endFaults());
    await this.insist('a recovery', async () => {
      await this.#answer(await this.status());
      await this.readAll();
      await this.snapshotAll();
      const left = (await this.status()).find(({ code }) => troubles.includes(code));
      if (left !== undefined) throw new NotYet(left.code);
    });
    timer.cancel();
    cluster.endFaults();
    // A cache may have hidden a loss until now.
    await this.insist('a last read', async () => {
      await this.#answer(await this.status());
      await this.readAll();
    });
  }

  async snapshotAll(): Promise<void> {
    const { client, cluster } = this;
    const archivedLsns = new Map<number, number>();
    for (const id of cluster.partitionIds)
      archivedLsns.set(id, (await client.cluster.createSnapshot(id, { deadlineMs: 3 * deadlineMs })).archivedLsn);
    // A rival may have claimed the metadata's partition alone, which a running cluster finds only with its next claim there.
    if (cluster.nodes.length > 1 || this.hasRival) await client.cluster.createSnapshot(0, { deadlineMs });
    for (const [id, archivedLsn] of archivedLsns) {
      const { trimPoint } = await client.cluster.trim(id, { deadlineMs });
      if (trimPoint < archivedLsn)
        throw new NotYet(`partition ${id} is trimmed to ${trimPoint}, and not to ${archivedLsn}`);
    }
  }

  async fork(): Promise<void> {
    const { cluster } = this;
    const { history } = await this.client.cluster.forkHistory({ deadlineMs });
    cluster.note(0, `operator: forks to ${history}`);
    cluster.count('histories forked');
    this.hasForked = true;
    await cluster.world.sleep(500);
  }

  /** Lists what would be lost, and then declares it lost. Without ids, the leader chooses the segments. */
  async declareLost(partitionId: number, segments: readonly number[]): Promise<void> {
    for (const dryRun of [true, false]) {
      const { givenUp, inDoubt } = await this.client.cluster.giveUpSegments(partitionId, {
        segments,
        dryRun,
        deadlineMs,
      });
      for (const range of givenUp) this.book.mark(range, 'isNamed');
      if (dryRun) continue;
      this.cluster.count('segments declared lost', givenUp.length);
      this.cluster.count('segments left in doubt', inDoubt.length);
    }
  }

  /** Erases some records of a stream, or none. Resolves when they are hidden. */
  async erase(hasMatches: boolean): Promise<void> {
    const { client, book, random } = this;
    const { name: stream, partition } = random.pick(keptStreams(this.cluster.plan));
    const seqs = [...book.of(stream).records.keys()].filter((seq) => hasMatches && (seq === 0 || random.chance(0.05)));
    for (const seq of seqs) book.mark({ stream, fromSeq: seq, toSeq: seq + 1 }, 'mayBeErased');
    book.purged = seqs.length > 0 ? [partition] : [];
    this.cluster.note(0, `operator: erases ${seqs.length} records of ${stream}`);
    await this.insist('an erasure', async () => {
      const { epoch } = await client.streams.get(stream, { deadlineMs });
      const query = JSON.stringify([{ stream, epoch, ranges: seqs.flatMap((seq) => [seq, seq + 1]) }]);
      await client.erasures.erase(query, { deadlineMs });
    });
  }

  async awaitErasures(): Promise<void> {
    await this.insist('the end of the erasures', async () => {
      await this.#answer(await this.status());
      const open = (await this.client.erasures.list({ deadlineMs })).find(
        ({ state }) => state === 'hiding' || state === 'removing',
      );
      if (open !== undefined) throw new NotYet(open.waitsFor);
    });
    this.cluster.count('erasures done');
  }

  /** Reads each stream to its end, and holds it against the book. */
  async readAll(): Promise<void> {
    const { book, cluster } = this;
    for (const [stream, { records }] of book.streams) {
      const acknowledged = records.length;
      const found = await this.read(stream).catch((error: unknown) => this.#unreadable(stream, error));
      // A restore or a command may have named only those that it declared lost itself.
      if (found.some(({ lost }) => lost)) await this.#listLosses();
      book.readBack(cluster.name, stream, found, acknowledged);
      cluster.count('lost records read', found.filter(({ lost }) => lost).length);
    }
    this.#untoldSinceMs = Infinity;
  }

  async read(stream: string): Promise<LogRecord[]> {
    const records: LogRecord[] = [];
    for (let pageToken: string | undefined; ;) {
      const page = await this.client.readPage(stream, { pageToken, deadlineMs });
      records.push(...page);
      if (page.end === 'stream') return records;
      pageToken = page.nextPageToken;
    }
  }

  /** The machines are switched off. */
  stop(): void {
    this.writer.abandon();
    this.cluster.stop();
    this.cluster.endFaults();
    void this.client.close();
  }

  /** A command may be refused for any reason. One that is refused for good leaves the operator stuck. */
  protected override isExpected(error: unknown): boolean {
    return error instanceof NotYet || (isLogboomError(error) && error.reason !== 'INTERNAL') || super.isExpected(error);
  }

  async #answer(findings: readonly Finding[]): Promise<void> {
    const { cluster } = this;
    if (findings.some(({ code }) => code === 'HISTORY_DIVERGED')) {
      await this.fork();
      return this.snapshotAll();
    }
    const found = findings.filter(({ code }) => losses.includes(code));
    for (const partitionId of new Set(found.flatMap(({ partitions }) => partitions))) {
      // The leader does not know of what only a follower has found lost.
      const lost = found.filter(({ code, partitions }) => code === 'SEGMENT_LOST' && partitions.includes(partitionId));
      const ids = this.random.chance(0.5) ? lost.map(({ details }) => Number(details['segment'])) : [];
      cluster.note(
        0,
        `operator: declares segments of partition ${partitionId} lost: ${ids.join(' ') || 'all without a copy'}`,
      );
      await this.declareLost(partitionId, ids);
    }
  }

  /** Reads the status, and runs the command that it suggests where it does not name every loss. */
  async #listLosses(): Promise<void> {
    const shortened = (await this.status()).filter(({ code, action }) => code === 'RECORDS_LOST' && action !== '');
    for (const partitionId of shortened.flatMap(({ partitions }) => partitions)) {
      const { givenUpBefore } = await this.client.cluster.giveUpSegments(partitionId, { dryRun: true, deadlineMs });
      for (const range of givenUpBefore) this.book.mark(range, 'isNamed');
    }
  }

  async #unreadable(stream: string, error: unknown): Promise<never> {
    const { cluster, book } = this;
    const isCorrupt = isLogboomError(error, 'DATA_CORRUPT');
    if (isCorrupt && book.harmed.size === 0)
      this.broken(`${stream} has no damage, and its read fails: ${String(error)}`);
    // A harmed object counts as lost only in the pinned repository, so the operator ends a move with a requested snapshot.
    if (book.harmed.size > 0 && this.#findings.some(({ code }) => code === 'REPOSITORY_MISMATCH'))
      await this.tryOnce(() => this.snapshotAll());
    if (!isCorrupt && !isLogboomError(error, 'SEGMENT_UNAVAILABLE')) throw error;
    const isTold = (await this.status()).some(({ code }) => losses.includes(code));
    const { nowMs } = cluster.world;
    this.#untoldSinceMs = isTold || cluster.faultsOn ? Infinity : Math.min(nowMs, this.#untoldSinceMs);
    cluster.verdict.require(
      nowMs < this.#untoldSinceMs + toldWithinMs,
      'losses-are-named',
      () => `${cluster.name}: the status reports no loss, and reads of ${stream} fail: ${String(error)}`,
    );
    throw error;
  }
}
