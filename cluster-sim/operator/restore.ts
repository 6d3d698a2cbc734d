/** Restores a cluster from the bucket with the server's own code, and follows the advice of each error. */
import { isLogboomError } from '../../src/lib/base/errors.js';
import { shardName } from '../../src/lib/base/shards.js';
import type { RestorePlan } from '../../src/server/restore/plan.js';
import type { RestoredPartition, RestoreOptions } from '../../src/server/restore/restore-node.js';
import { Sha256 } from '../engine/sha256.js';
import type { RandomStream } from '../engine/random.js';
import type { SimulatedNode } from '../nodes/simulated-node.js';
import { confirmedSnapshots, hashOf, type Bucket, type StoredSnapshot } from './bucket.js';
import { keptStreams } from './draw-operator.js';
import type { LaterCluster } from './later-cluster.js';
import { NotYet, type Operator } from './operator.js';
import { harmObject } from './segment-harm.js';
import type { Survivors } from './survivors.js';

const faultsMs = 5000;

export class Restore {
  readonly #operator: Operator;
  readonly #cluster: LaterCluster;
  readonly #bucket: Bucket;
  readonly #prefix: string;
  readonly #survivors: Survivors | undefined;
  readonly #random: RandomStream;
  /**
   * By manifest: the snapshots that were harmed, as they were before. A restore does without a lost page of segments, and
   * the book must still know those segments.
   */
  readonly #spoilt = new Map<string, StoredSnapshot>();
  readonly #without: string[] = [];
  #allowMissing: boolean;

  /** @param operator of the new cluster, with a copy of the old one's book */
  constructor(operator: Operator, prefix: string, survivors?: Survivors) {
    this.#survivors = survivors;
    this.#operator = operator;
    this.#cluster = operator.cluster;
    this.#bucket = operator.cluster.objects.objects;
    this.#prefix = prefix;
    this.#random = operator.cluster.random('restore');
    this.#allowMissing = this.#random.chance(0.3);
  }

  /** Harms a partition's newest manifest, or a chunk that only it has, if an older snapshot is left. */
  harmSnapshot(): void {
    const [newest, ...older] = this.#snapshotsOf(this.#random.pick(this.#cluster.partitionIds));
    if (newest === undefined || older.length === 0) return;
    const own = newest.chunks.filter((chunk) => older.every(({ chunks }) => !chunks.includes(chunk)));
    harmObject(this.#cluster, this.#random.pick([newest.manifest, ...own]));
    this.#spoilt.set(newest.manifest, newest);
  }

  async run(): Promise<void> {
    const cluster = this.#cluster;
    const [first, ...others] = this.#random.shuffled(cluster.nodes) as [SimulatedNode, ...SimulatedNode[]];
    await this.#requireNoSilentChoice(first);
    this.#survivors?.attachTo(first, cluster);
    // A real client of a bucket repeats a request that fails. Here each failure ends the command, so they must cease.
    cluster.faultsOn = true;
    const timer = cluster.world.after(faultsMs, () => (cluster.faultsOn = false));
    const plan = await this.#operator.insist('the restore of the first node', () => this.#begin(first));
    const joinPlan = plan.clusterId;
    await Promise.all(
      others.map((node) =>
        this.#operator.insist(`the restore of node ${node.id}`, () => this.#restore(node, { joinPlan })),
      ),
    );
    timer.cancel();
    cluster.faultsOn = false;
    for (const { id, snapshot } of plan.partitions) this.#book(id, snapshot?.lsn ?? 0);
  }

  async #requireNoSilentChoice(node: SimulatedNode): Promise<void> {
    const confirmations = [...this.#bucket.keys()].filter((name) => name.includes('/confirmations/'));
    const prefixes = [...new Set(confirmations.map((name) => name.slice(0, name.indexOf('/'))))];
    if (prefixes.length < 2) return;
    const answer = await this.#command(node, { sourceClusterId: undefined }, true).catch((error: unknown) => error);
    const listed = isLogboomError(answer, 'INVALID_ARGUMENT') ? String(answer.facts['clusters']).split(' ') : [];
    this.#cluster.verdict.require(
      prefixes.every((prefix) => listed.includes(prefix)),
      'one-history-a-prefix',
      () => `the repository has ${prefixes.join(' and ')}, and a restore lists ${listed.join(' and ') || 'none'}`,
    );
    this.#cluster.count('restores that had to be told the history');
  }

  async #begin(node: SimulatedNode): Promise<RestorePlan> {
    try {
      const { partitions } = await this.#command(node, {}, true);
      const skipped = partitions.flatMap((partition) => partition.skipped);
      if (skipped.some(({ problem }) => problem.includes('/segments/'))) this.#allowMissing = true;
      return await this.#restore(node, {});
    } catch (error) {
      const { message } = error as Error;
      const [, manifest] = /--without (\S+\.json)/.exec(message) ?? [];
      if (manifest !== undefined) {
        this.#without.push(manifest);
        this.#cluster.count('restores that began again with an older snapshot');
        node.wipe(0, true);
      } else if (message.includes('--allow-missing')) this.#allowMissing = true;
      throw error;
    }
  }

  async #restore(node: SimulatedNode, options: Partial<RestoreOptions>): Promise<RestorePlan> {
    const cluster = this.#cluster;
    let plan: RestorePlan | undefined;
    const onPlan = (followed: RestorePlan, isResumed: boolean): Promise<void> => {
      if (isResumed) cluster.count('restores that were resumed');
      plan = followed;
      return Promise.resolve();
    };
    const restoring = this.#command(
      node,
      { ...options, onPlan, onRestored: (partition) => Promise.resolve(this.#report(partition)) },
      false,
    );
    if (!this.#random.chance(0.3)) return restoring;
    const finished = await Promise.race([restoring, cluster.world.sleep(this.#random.exponential(500))]);
    if (finished !== undefined) return finished;
    cluster.stop([node]);
    // Only its last file was left to write, and that is there.
    if (plan !== undefined && node.disk.paths().includes('/data/node.json')) return plan;
    throw new NotYet('it was interrupted');
  }

  async #command(node: SimulatedNode, options: Partial<RestoreOptions>, isDryRun: boolean): Promise<RestorePlan> {
    const { repository, memberProgram, clock } = node;
    if (repository === undefined || memberProgram === undefined)
      throw new Error('a restore needs the whole server and a repository');
    const environment = node.newEnvironment();
    const all = {
      sourceClusterId: this.#prefix,
      joinPlan: undefined,
      without: this.#without,
      allowMissing: this.#allowMissing && options.joinPlan === undefined,
      signal: new AbortController().signal,
      ...options,
    };
    const directories = isDryRun || options.joinPlan !== undefined ? [] : this.#survivors?.directories;
    try {
      return await memberProgram.restore(
        environment,
        await repository.find(environment, clock),
        all,
        isDryRun,
        directories,
      );
    } finally {
      this.#cluster.stop([node]);
    }
  }

  #report({ id, snapshot, survivorNotes = [], lost = [] }: RestoredPartition): void {
    for (const { directory, note } of survivorNotes) this.#cluster.note(0, `partition ${id}, ${directory}: ${note}`);
    if (snapshot?.survivor !== undefined) this.#cluster.count('partitions restored from a survivor');
    for (const { topic, shard, fromSeq, toSeq } of lost)
      this.#operator.book.mark({ stream: shardName(topic, shard), fromSeq, toSeq }, 'isNamed');
    if (lost.some(({ isGivenUp }) => isGivenUp)) this.#cluster.count('restores that declared segments lost');
  }

  /** Notes which records the partition must have now. */
  #book(partitionId: number, lsn: number): void {
    const { book } = this.#operator;
    const { verdict, plan, name } = this.#cluster;
    const whole = this.#snapshotsOf(partitionId).find(({ manifest }) => !this.#spoilt.has(manifest));
    verdict.require(
      lsn >= (whole?.lsn ?? 1),
      'damage-costs-only-its-records',
      () => `${name}: partition ${partitionId} is restored to LSN ${lsn}, and not from ${whole?.manifest}`,
    );
    // A deposed leader may have a batch at another LSN than was acknowledged, so survivors are accounted for by seq.
    for (const stream of keptStreams(plan))
      if (stream.partition === partitionId && this.#survivors === undefined) book.cutBack(stream.name, lsn);
    for (const object of this.#snapshotsOf(partitionId).find((each) => each.lsn === lsn)?.segments ?? []) {
      const [range, bytes] = [book.harmed.get(hashOf(object)), this.#bucket.get(object)?.bytes];
      if (range !== undefined && (bytes === undefined || new Sha256().add(bytes).digest() !== hashOf(object)))
        book.mark(range, 'mayBeLost');
    }
  }

  #snapshotsOf(partitionId: number): StoredSnapshot[] {
    const snapshots = confirmedSnapshots(this.#bucket, this.#prefix, partitionId);
    return snapshots.map((snapshot) => this.#spoilt.get(snapshot.manifest) ?? snapshot);
  }
}
