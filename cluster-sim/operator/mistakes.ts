/** The mistakes of an operator, one after another. After each, the documented commands must bring the cluster back in order. */
import { encodeRepository } from '../../src/core/snapshot/repository.js';
import type { StreamBooks } from '../checkers/stream-books.js';
import type { RandomStream } from '../engine/random.js';
import type { ExportLocations } from '../exports/export-world.js';
import type { Cluster } from '../nodes/cluster.js';
import { SharedObjects } from '../nodes/shared-objects.js';
import type { SimulatedNode } from '../nodes/simulated-node.js';
import type { Mistake, OperatorPlan } from '../plan.js';
import { Backup } from './backup.js';
import { identityObject, objectsOf, type Bucket } from './bucket.js';
import { DeletedTopic, forRecovery } from './deleted-topic.js';
import { isTiered, keptStreams, lateMsMax } from './draw-operator.js';
import { Holders } from './holders/holders.js';
import { Holdings } from './holders/holdings.js';
import { LaterCluster, type LaterClusterParts } from './later-cluster.js';
import { loseEntries } from './lost-entries.js';
import { LostHistory } from './lost-history.js';
import { putBackOneDisk } from './old-disk.js';
import { Operator, Stuck } from './operator.js';
import { RecordBook } from './record-book.js';
import { BucketBook, RepositoryChecker } from './repository-checker.js';
import { Restore } from './restore.js';
import { excuseIfGone, harmObject, harmSegment, holdersOf } from './segment-harm.js';
import { Survivors } from './survivors.js';

type Of<Kind extends Mistake['kind']> = Extract<Mistake, { readonly kind: Kind }>;

type SiteOptions = Partial<Pick<LaterClusterParts, 'isClone' | 'changes'>>;

/** A cluster with the one who runs it and the one who watches it. */
interface Site {
  readonly cluster: LaterCluster;
  readonly operator: Operator;
  readonly checker: RepositoryChecker;
  readonly holdings: Holdings | undefined;
}

/** The disks of a cluster at one instant, and what it had acknowledged then. */
interface Image {
  readonly backups: readonly Backup[];
  readonly book: RecordBook;
  readonly origin: LaterClusterParts['origin'];
}

export class Mistakes {
  readonly #first: Cluster;
  readonly #books: StreamBooks;
  readonly #random: RandomStream;
  readonly #bucketBook = new BucketBook();
  readonly #exportLocations: ExportLocations = new Map();
  #clusters = 1;
  /** They follow the cluster that the operator keeps. */
  #holders: Holders | undefined;
  #bucket: Bucket;
  /** The cluster that the operator keeps. */
  #site: Site;
  /** The history that the present mistake has undone by putting back all disks. */
  #lost: LostHistory | undefined;

  /** The first cluster ends here, and its disks go on in a later one. */
  constructor(first: Cluster, books: StreamBooks) {
    this.#first = first;
    this.#books = books;
    this.#random = first.random('mistakes');
    this.#bucket = first.objects.objects;
    for (const node of first.nodes) {
      node.keptDown = 'its disk is in a later cluster';
      node.crash('process', undefined);
    }
    this.#site = this.#start({
      backups: first.nodes.map((node) => new Backup(node)),
      book: new RecordBook(first.verdict),
      origin: undefined,
    });
  }

  /** Answers what is missing. @param until runs the world until something is so */
  run({ mistakes }: OperatorPlan, until: (isSo: () => boolean) => string | undefined): string | undefined {
    let end: { readonly error: unknown } | undefined;
    this.#makeAll(mistakes).then(
      () => (end = { error: undefined }),
      (error: unknown) => (end = { error }),
    );
    const missing = until(() => end !== undefined);
    if (end?.error instanceof Stuck) return end.error.message;
    if (end?.error !== undefined) throw end.error as Error;
    return missing;
  }

  async #makeAll(mistakes: readonly Mistake[]): Promise<void> {
    await this.#takeOver();
    for (const mistake of mistakes) {
      const { cluster, operator } = this.#site;
      cluster.note(0, `MISTAKE ${JSON.stringify(mistake)}`);
      operator.writer.resume();
      await this.#make(mistake);
      await this.#site.operator.recover();
      // Without a finding that leads to a fork, the cluster cannot know that it went back.
      if (this.#site.operator.hasForked) this.#lost?.check(this.#site.operator);
      this.#lost = undefined;
      await this.#holders?.check();
      this.#site.operator.hasRival = false;
    }
    const { cluster, operator } = this.#site;
    for (const { records } of operator.book.streams.values())
      cluster.count('records read after a restore', records.length);
  }

  /** The book begins with what the clients of the first cluster were promised. */
  async #takeOver(): Promise<void> {
    const { operator, cluster, holdings } = this.#site;
    const { client, book } = operator;
    for (const stream of keptStreams(cluster.plan)) {
      const { name } = stream;
      const limits = { localAgeMs: 0, localBytes: isTiered(name) ? 1 : 0 };
      const view = await operator.insist(`the limits of ${name}`, () => client.streams.update(name, limits));
      const records = await operator.insist(`the records of ${name}`, () => operator.read(name));
      const read = records.map(({ seq, text }) => ({ seq, value: text }));
      const index = cluster.plan.streams.indexOf(stream);
      this.#books.read(index, view.epoch, read);
      this.#books.readBack(index, view, read);
      book.of(name).records.push(...records.map(({ text, lsn }) => ({ value: text, lsn, nextNumber: 0 })));
    }
    await holdings?.create();
    this.#holders = holdings && new Holders(() => this.#site.holdings as Holdings);
    // A restore may fall back on the snapshot before the newest, which must have the topics too.
    if (holdings !== undefined) await operator.insist('snapshots of the topics', () => operator.snapshotAll());
    await this.#holders?.check();
    await operator.insist('the first snapshots', () => operator.snapshotAll());
  }

  #make(mistake: Mistake): Promise<void> {
    switch (mistake.kind) {
      case 'old-disks':
        return this.#putBackAll(mistake);
      case 'old-disk':
        return this.#putBackOne();
      case 'lost-entries':
        return this.#loseEntries();
      case 'clone':
        return this.#clone(mistake);
      case 'cloned-node':
        return this.#cloneOne();
      case 'needless-fork':
        return this.#forkNeedlessly();
      case 'deletion':
        return this.#delete(mistake);
      case 'unmounted':
        return this.#unmount(mistake);
      case 'new-repository':
        return this.#changeRepository(mistake);
      case 'harmed-segments':
        return this.#harm(mistake);
      case 'erasure':
        return this.#erase(mistake.hasMatches);
      case 'lost-majority':
        return this.#loseMajority(mistake);
      case 'restore':
        return this.#restore(mistake);
    }
  }

  /** A backup of all nodes is put back, after the cluster has gone on. */
  async #putBackAll({ isHot, erases, isUnnoticed = false }: Of<'old-disks'>): Promise<void> {
    const { cluster, operator } = this.#site;
    cluster.beginFaults();
    await this.#pass(4000);
    if (!isHot) cluster.stop();
    const image = this.#image();
    cluster.start();
    if (isUnnoticed) {
      cluster.endFaults();
      cluster.objectsOutage = { how: 'full', untilMs: Infinity };
      await this.#site.holdings?.writeToAll();
    }
    await this.#pass(8000);
    if (erases) await this.#erase(true);
    const lost = new LostHistory(operator);
    await this.#switchOff();
    this.#site = this.#start(image);
    this.#site.operator.hasRival = true;
    cluster.count('old disks put back');
    // The erasure has deleted objects that the backup had as its only copies.
    if (erases) {
      await this.#excuseWhatIsGone();
      image.book.takeOverErasures(operator.book);
    }
    this.#site.cluster.beginFaults();
    await this.#pass(4000);
    this.#lost = lost;
  }

  #putBackOne(): Promise<void> {
    const { cluster, operator } = this.#site;
    if (cluster.nodes.length === 1) return this.#putBackAll({ kind: 'old-disks', isHot: true, erases: false });
    return putBackOneDisk(operator, this.#random);
  }

  #loseEntries(): Promise<void> {
    return loseEntries(this.#site.operator, this.#random, () => {
      const image = this.#image();
      return (withoutNodeId) => {
        this.#site = this.#start({ ...image, backups: image.backups.filter(({ nodeId }) => nodeId !== withoutNodeId) });
        return this.#site.operator;
      };
    });
  }

  /** A clone of all nodes runs beside them, and may erase records. Both must keep what they have, and then one is switched off. */
  async #clone({ erases }: Of<'clone'>): Promise<void> {
    const original = this.#site;
    await this.#pass(3000);
    const image = this.#image();
    if (this.#random.chance(0.5)) await this.#pass(4000);
    const clone = this.#start(image, { isClone: true });
    const { holdings } = clone;
    const ownHolders = holdings && new Holders(() => holdings);
    const both = this.#random.shuffled([original, clone]) as [Site, Site];
    for (const { cluster, operator } of both) {
      operator.hasRival = true;
      cluster.beginFaults();
    }
    // An original that writes nothing takes no snapshot, and is overtaken.
    if (this.#random.chance(0.5)) original.operator.writer.pause();
    if (erases) await clone.operator.erase(true);
    await this.#pass(6000);
    await Promise.all(both.map(({ operator }) => operator.recover()));
    if (erases) {
      for (const { operator } of both) operator.writer.pause();
      await clone.operator.awaitErasures();
      await Promise.all(both.map(({ operator }) => operator.recover()));
      clone.cluster.count('erasures on a clone');
    }
    await Promise.all([this.#holders?.check(), ownHolders?.check()]);
    ownHolders?.kill();
    clone.cluster.count('clones that ran beside their original');
    this.#site = both[0];
    await this.#switchOff(both[1]);
  }

  /** A clone of one node of several reaches the bucket. It finds no peer at its configured addresses, and knows the original's. */
  async #cloneOne(): Promise<void> {
    const { cluster } = this.#site;
    if (cluster.nodes.length === 1) return this.#clone({ kind: 'clone', erases: false });
    const image = this.#image();
    const clone = this.#start({ ...image, backups: [this.#random.pick(image.backups)] }, { isClone: true });
    clone.operator.writer.abandon();
    cluster.beginFaults();
    await this.#pass(10_000);
    clone.operator.stop();
    cluster.count('clones of one node');
  }

  /** A healthy cluster forks. Its streams lose nothing, but their epochs end where the nodes last started. */
  async #forkNeedlessly(): Promise<void> {
    const { cluster, operator, holdings } = this.#site;
    cluster.beginFaults();
    await this.#pass(3000);
    holdings?.unsettle();
    await operator.insist('a fork', () => operator.fork());
    cluster.count('healthy clusters forked');
  }

  /** The nodes restart with the settings for a recovery. Their clocks may then be ahead of the plan's, so no other mistake can follow. */
  async #delete(mistake: Of<'deletion'>): Promise<void> {
    await this.#pause();
    await this.#site.operator.awaitErasures();
    await this.#switchOff();
    this.#site = this.#start(this.#image(), { changes: forRecovery(this.#first.plan, this.#random) });
    await new DeletedTopic(this.#site.operator, this.#random, mistake).run();
  }

  /** Something else takes the repository's place for a while, and the operator even tries to declare a segment lost. */
  async #unmount({ finds, isOnAll, isAtStart }: Of<'unmounted'>): Promise<void> {
    const { cluster, operator, checker } = this.#site;
    const nodes = isOnAll ? cluster.nodes : [this.#random.pick(cluster.nodes)];
    await this.#pass(3000);
    if (isAtStart) cluster.stop(nodes);
    const stranger = new SharedObjects(
      () => cluster.world.nowMs,
      'simulated://',
      finds === 'a copy' ? this.#copyOfBucket() : undefined,
    );
    if (finds === 'another repository') stranger.put(identityObject, [encodeRepository('f'.repeat(32), 0)]);
    checker.watchStranger(stranger, isAtStart);
    for (const { repository } of nodes) repository?.goesTo(stranger);
    cluster.start(nodes);
    await this.#awaitMismatch(nodes);
    checker.seenUpTo = new Map(cluster.lastLsns);
    cluster.beginFaults();
    await cluster.world.sleep(this.#random.between(6000, 14_000));
    const segments = cluster.liveSegments;
    const unseen = segments.filter(({ partitionId, sealLsn }) => sealLsn > (checker.seenUpTo?.get(partitionId) ?? 0));
    cluster.count(
      'files kept for a node that saw another repository',
      unseen.filter(({ stream }) => isTiered(stream)).length,
    );
    const [remote] = this.#random.shuffled(segments.filter((segment) => holdersOf(cluster, segment).length === 0));
    if (remote !== undefined) await operator.tryOnce(() => operator.declareLost(remote.partitionId, [remote.id]));
    checker.seenUpTo = undefined;
    for (const { repository } of nodes) repository?.leavesCopy();
    cluster.note(0, 'operator: mounts the repository');
    cluster.count('repositories that were not mounted');
  }

  /** The repository is moved, or it is lost and an empty one takes its place. */
  async #changeRepository({ isCopy }: Of<'new-repository'>): Promise<void> {
    await this.#pass(4000);
    await this.#pause();
    await this.#switchOff();
    this.#bucket = isCopy ? this.#copyOfBucket() : new Map();
    this.#site = this.#start(this.#image());
    const { cluster, operator, checker } = this.#site;
    checker.isPinned = false;
    if (!isCopy) await this.#excuseWhatIsGone();
    await this.#awaitMismatch(cluster.nodes);
    checker.seenUpTo = new Map(cluster.lastLsns);
    cluster.beginFaults();
    await this.#pass(5000);
    [checker.isPinned, checker.seenUpTo] = [true, undefined];
    // A requested snapshot adopts a copy.
    if (!isCopy)
      await operator.insist('an adoption', () => operator.client.cluster.adoptRepository({ allowEmpty: true }));
    cluster.count(isCopy ? 'repositories moved' : 'repositories adopted');
  }

  /** Files and objects of segments rot or are deleted, under running nodes or stopped ones. */
  async #harm({ copies }: Of<'harmed-segments'>): Promise<void> {
    const { cluster, operator } = this.#site;
    await this.#pass(4000);
    await this.#pause();
    const isStopped = this.#random.chance(0.5);
    const booked = cluster.liveSegments.filter(({ stream }) => operator.book.streams.has(stream));
    // A running node may have read an object, and be about to evict its file.
    const segments = booked.filter(
      (each) => isStopped || !isTiered(each.stream) || holdersOf(cluster, each).length === 0,
    );
    const newest = segments.toSorted((one, other) => other.sealLsn - one.sealLsn).slice(0, 1);
    const chosen = new Set([...newest, ...this.#random.shuffled(segments).slice(0, this.#random.integer(1, 3))]);
    if (isStopped) {
      cluster.stop();
      await cluster.world.sleep(2 * lateMsMax);
    }
    for (const segment of chosen) harmSegment(cluster, operator.book, segment, copies);
    cluster.start();
    cluster.beginFaults();
    operator.writer.resume();
    await this.#pass(3000);
    // An operator in a hurry declares a segment lost whether or not it has a copy.
    const [hasty] = this.#random.shuffled([...chosen]);
    if (hasty !== undefined) await operator.tryOnce(() => operator.declareLost(hasty.partitionId, [hasty.id]));
  }

  async #erase(hasMatches: boolean): Promise<void> {
    const { cluster, operator } = this.#site;
    await this.#pass(3000);
    await operator.erase(hasMatches);
    cluster.endFaults();
    operator.writer.pause();
    await operator.awaitErasures();
  }

  /** All nodes are lost in the middle of their work, and the bucket may have rotted. */
  async #restore({ nodes, harms }: Of<'restore'>): Promise<void> {
    const old = this.#site;
    const { book } = old.operator;
    await this.#pass(5000);
    const segments = old.cluster.liveSegments.filter(({ stream }) => book.streams.has(stream));
    const [prefix = ''] = old.cluster.prefixes;
    await this.#switchOff();
    for (const segment of harms === 'segments' ? this.#random.shuffled(segments).slice(0, 2) : []) {
      book.harmed.set(segment.sha256, segment);
      for (const name of objectsOf(this.#bucket, [prefix], segment)) harmObject(old.cluster, name);
    }
    this.#site = this.#siteOf(nodes, book.copy(), undefined);
    const { cluster, operator } = this.#site;
    const restore = new Restore(operator, prefix);
    if (harms === 'the snapshot') restore.harmSnapshot();
    await restore.run();
    if (nodes !== old.cluster.nodes.length) cluster.count('restores onto another number of nodes');
    cluster.start();
    cluster.beginFaults();
    operator.writer.resume();
  }

  /** Only some disks are left, which may have stopped before the others. An erasure may be under way. */
  async #loseMajority({ survivors: count, nodes, erases }: Of<'lost-majority'>): Promise<void> {
    const old = this.#site;
    old.cluster.beginFaults();
    await this.#pass(5000);
    if (erases) await old.operator.erase(true);
    await this.#pass(2000);
    const [prefix = ''] = old.cluster.prefixes;
    const survivors = new Survivors(old.cluster, this.#random.shuffled(old.cluster.nodes).slice(0, count));
    if (this.#random.chance(0.3)) await this.#pass(8000);
    await this.#switchOff();
    this.#site = this.#siteOf(nodes, old.operator.book.copy(), undefined);
    const { cluster, operator } = this.#site;
    await new Restore(operator, prefix, survivors).run();
    cluster.start();
    await survivors.account(operator);
    cluster.beginFaults();
    operator.writer.resume();
  }

  /** Resolves when the status names the nodes' mismatch, and every node's metadata has it. */
  async #awaitMismatch(nodes: readonly SimulatedNode[]): Promise<void> {
    const { cluster, operator } = this.#site;
    const isRecorded = ({ memberProgram }: SimulatedNode): boolean => {
      const state = memberProgram?.member?.view.state;
      const records = [...(state?.nodes.values() ?? [])].filter(({ id }) => nodes.some((node) => node.id === id));
      return state !== undefined && records.every(({ repositoryId }) => repositoryId !== state.repositoryId);
    };
    await operator.until('the finding REPOSITORY_MISMATCH', async () =>
      (await operator.status()).some(({ code }) => code === 'REPOSITORY_MISMATCH'),
    );
    await operator.until('the records of the other repository', () => cluster.nodes.every(isRecorded));
  }

  async #excuseWhatIsGone(): Promise<void> {
    const { cluster, operator } = this.#site;
    for (const stream of operator.book.streams.keys())
      await operator.insist('a leader', () => operator.client.streams.get(stream));
    for (const segment of cluster.liveSegments) excuseIfGone(cluster, operator.book, segment);
  }

  /** The manual has the operator copy all but the identity. */
  #copyOfBucket(): Bucket {
    return new Map([...this.#bucket].filter(([name]) => name !== identityObject));
  }

  #image(): Image {
    const { cluster, operator } = this.#site;
    return {
      backups: cluster.nodes.map((node) => new Backup(node)),
      book: operator.book.copy(),
      origin: { cluster, lsns: new Map(cluster.lastLsns) },
    };
  }

  #start({ backups, book, origin }: Image, options: SiteOptions = {}): Site {
    const site = this.#siteOf((origin?.cluster ?? this.#first).nodes.length, book, origin, options);
    for (const backup of backups) {
      const node = site.cluster.node(backup.nodeId) as SimulatedNode;
      backup.putOn(node);
      site.cluster.start([node]);
    }
    site.operator.writer.resume();
    return site;
  }

  #siteOf(
    nodes: number,
    book: RecordBook,
    origin: Image['origin'],
    { isClone = false, changes }: SiteOptions = {},
  ): Site {
    const cluster = new LaterCluster({
      earlier: this.#first,
      number: ++this.#clusters,
      nodes,
      bucket: this.#bucket,
      exportLocations: this.#exportLocations,
      origin,
      isClone,
      changes,
    });
    const operator = new Operator(cluster, book);
    const plan = cluster.plan.operator?.holders;
    const earlier = this.#holders && this.#site.holdings;
    return {
      cluster,
      operator,
      holdings: plan && new Holdings(operator, plan, earlier),
      checker: new RepositoryChecker(cluster, this.#bucketBook, book),
    };
  }

  /** Resolves when its last requests have reached the bucket. */
  #switchOff({ cluster, operator }: Site = this.#site): Promise<void> {
    operator.stop();
    return cluster.world.sleep(2 * lateMsMax);
  }

  #pause(): Promise<void> {
    const { operator } = this.#site;
    operator.writer.pause();
    return operator.until('the answers to all appends', () => operator.writer.isIdle);
  }

  #pass(msMax: number): Promise<void> {
    return this.#first.world.sleep(this.#random.between(0, msMax));
  }
}
