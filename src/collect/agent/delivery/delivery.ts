import { assert } from '../../../lib/base/assert.js';
import type { Logger } from '../../../lib/base/ports/logger.js';
import { ledgerTopic } from '../../../lib/base/shards.js';
import { nodePorts, type ClientClock } from '../../../client/common/ports.js';
import type { SourceCheckpoint, Labels, Loss, AgentSource, SourceHandle, SourceRegistry } from '../common/source.js';
import { stateFilesIn, type StateFiles } from '../common/state-files.js';
import { Ledger } from '../ledger/ledger.js';
import { Caps, type CapOptions } from './caps.js';
import { Feed, type FeedParts } from './feed.js';
import { TopicLane, type LaneParts } from './topic-lane.js';
import { Positions, type SourcePosition } from './positions.js';
import { BufferPool } from '../../sending/buffer-pool.js';
import { Scheduler } from './scheduler.js';
import type { Server } from './server.js';
import type { DeliveryStatus } from './status.js';

export interface DeliveryOptions extends CapOptions {
  readonly server: Server;
  readonly stateDirectory: string;
  /** The agent's producer id in every topic. */
  readonly identity: string;
  /** The labels of the ledger's records. */
  readonly labels: Labels;
  readonly logger: Logger;
  /** Another live agent has this identity, or an invariant is broken. Nothing is sent any more. */
  readonly onFatal: (error: Error) => void;
}

export interface DeliveryPorts {
  readonly clock: ClientClock;
  readonly random: () => number;
  readonly files: StateFiles;
}

/** The time that `saved` waits for the server before it falls back to the local copy. */
const savedMsMax = 2000;
/** More new sources than this get their positions together. */
const singleClaimsMax = 32;
/** Thousands of sources that close at once would wait in queues, which takes much memory and time to collect it. */
const closing = { sources: 64, timeoutMs: 500 };

/** Takes the records of all sources to their topics, each once and in order. docs/send/agent-guarantees.md says how. */
export class AgentDelivery implements SourceRegistry {
  readonly #clock: ClientClock;
  readonly #positions: Positions;
  readonly #ledger: Ledger;
  readonly #ledgerFeed: Feed;
  readonly #scheduler: Scheduler;
  readonly #laneParts: LaneParts;
  readonly #feedParts: FeedParts;
  readonly #lanes = new Map<string, TopicLane>();
  /** The feeds by source id. The first in a list holds the source's position, and the others wait until it is done. */
  readonly #feeds = new Map<string, Feed[]>();
  /** The feeds whose claims were refused, and which retry at the next change. */
  readonly #waitingFeeds = new Set<Feed>();
  /** The feeds of each lane that have not claimed a position yet. */
  readonly #newFeeds = new Map<TopicLane, Set<Feed>>();
  /** These callbacks run at every change until they are removed. */
  readonly #watchers = new Set<() => void>();
  #closing: Promise<void> | undefined;
  #isStopped = false;

  /** Reads the state directory, and does not wait for the server. */
  static async open(options: DeliveryOptions, ports?: DeliveryPorts): Promise<AgentDelivery> {
    const { clock, random, files } = ports ?? { ...nodePorts, files: stateFilesIn(options.stateDirectory) };
    const positions = new Positions(files, clock, options.logger);
    await positions.load();
    const ledger = await Ledger.open({ ...options, files, clock, wake: () => delivery.#ledgerFeed.wake() });
    const delivery: AgentDelivery = new AgentDelivery(options, { clock, random, files }, positions, ledger);
    return delivery;
  }

  private constructor(
    options: DeliveryOptions,
    { clock, random }: DeliveryPorts,
    positions: Positions,
    ledger: Ledger,
  ) {
    const { server, identity, logger } = options;
    const pool = new BufferPool();
    const laneCount = (): number => Math.max(1, [...this.#lanes.values()].filter(isInUse).length);
    const scheduler = new Scheduler(clock, new Caps(options, clock), laneCount, () => this.#notifyWatchers());
    this.#clock = clock;
    this.#positions = positions;
    this.#ledger = ledger;
    this.#scheduler = scheduler;
    const onFatal = (error: Error): void => {
      this.#stop();
      options.onFatal(error);
    };
    this.#laneParts = {
      ...{ server, identity, positions, pool, clock, random, logger },
      onOpened: (lane) => this.#opened(lane),
      onChange: () => this.#changed(),
      onFatal,
    };
    this.#feedParts = {
      ...{ scheduler, positions, ledger, pool, clock, logger, onFatal },
      claim: (feed) => this.#claim(feed),
      onArrived: (feed) => this.#dropObsolete(feed.source.id),
      onEnded: (id) => this.#forget(id),
      onDone: (feed) => this.#done(feed),
    };
    this.#ledgerFeed = this.#add(ledger, ledgerTopic);
  }

  add(source: AgentSource, topic: string): SourceHandle {
    if (this.#isStopped) {
      let closing: Promise<void> | undefined;
      return { wake: () => {}, remove: () => (closing ??= source.close()) };
    }
    const { wake, remove } = this.#add(source, topic);
    return { wake, remove };
  }

  async saved(topic: string): Promise<ReadonlyMap<string, SourceCheckpoint>> {
    const lane = this.#laneOf(topic);
    const hasCopy = this.#positions.knows(topic);
    lane.users += 1;
    lane.open();
    const isKnown = (): boolean => lane.session !== undefined || (hasCopy && lane.problem !== undefined);
    await this.#until(() => isKnown() || this.#isStopped, hasCopy ? savedMsMax : undefined);
    lane.users -= 1;
    const checkpoints = this.#positions.of(topic);
    checkpoints.delete(this.#ledger.id);
    return checkpoints;
  }

  forget(id: string): void {
    const last = this.#feeds.get(id)?.at(-1);
    if (last === undefined && !this.#isStopped) this.#forget(id);
    else if (last?.state === 'removed') last.isForgotten = true;
  }

  loss(loss: Loss): void {
    void this.#ledger.add([{ ...loss, count: 1 }]);
  }

  status(): DeliveryStatus {
    const ledger = this.#ledger.summary();
    const feeds = [...this.#feeds.values()].map((ofId) => ofId.at(-1) as Feed);
    return {
      lanes: [...this.#lanes.values()].filter(isShown).map((lane) => lane.status()),
      sources: feeds.filter((feed) => feed !== this.#ledgerFeed).map((feed) => feed.status()),
      ledger: { ...ledger, problem: this.#ledgerFeed.lane.problem ?? ledger.problem },
    };
  }

  /**
   * Keeps delivering for at most `graceMs`, while there are records and the server accepts them. Then closes the
   * sources.
   */
  close(graceMs = 3000): Promise<void> {
    return (this.#closing ??= this.#close(graceMs));
  }

  async #close(graceMs: number): Promise<void> {
    const scheduler = this.#scheduler;
    const working = (): TopicLane[] =>
      this.#isStopped ? [] : [...this.#lanes.values()].filter(({ problem }) => !problem);
    const isAllStored = (): boolean => {
      for (const lane of working()) lane.hurry();
      return !scheduler.isRunning && working().every(({ pendingBytes }) => pendingBytes === 0);
    };
    const needsSlice = (lane: TopicLane): boolean =>
      scheduler.isWanted(lane) || [...this.#waitingFeeds].some((feed) => feed.lane === lane);
    await this.#until(() => !working().some(needsSlice) && isAllStored(), graceMs / 2);
    scheduler.stop();
    await this.#until(isAllStored, graceMs / 2);
    this.#stop();
    const feeds = [...this.#feeds.values()].flat().filter((feed) => feed !== this.#ledgerFeed);
    await this.#closeAll(feeds);
    // The ledger closes last, because a closing source may report unread data.
    await this.#ledgerFeed.close();
    await this.#positions.close();
  }

  async #closeAll(feeds: Feed[]): Promise<void> {
    const closings: Promise<void>[] = [];
    // Once a group hangs, the others do not wait for each other any more.
    for (let isPrompt = true; isPrompt && feeds.length > closing.sources;) {
      const group = Promise.all(feeds.splice(0, closing.sources).map((feed) => feed.close()));
      let isClosed = false;
      closings.push(
        group.then(() => {
          isClosed = true;
          this.#notifyWatchers();
        }),
      );
      await this.#until(() => isClosed, closing.timeoutMs);
      isPrompt = isClosed;
    }
    await Promise.all([...closings, ...feeds.map((feed) => feed.close())]);
  }

  #stop(): void {
    this.#isStopped = true;
    this.#scheduler.stop();
    for (const lane of this.#lanes.values()) lane.close();
    this.#notifyWatchers();
  }

  #laneOf(topic: string): TopicLane {
    const lane = this.#lanes.get(topic) ?? new TopicLane(topic, this.#laneParts);
    this.#lanes.set(topic, lane);
    if (this.#isStopped) lane.close();
    return lane;
  }

  #add(source: AgentSource, topic: string): Feed {
    const before = this.#feeds.get(source.id) ?? [];
    const lane = this.#laneOf(topic);
    const feed = new Feed(source, lane, this.#feedParts);
    this.#feeds.set(source.id, [...before, feed]);
    this.#newFeeds.set(lane, (this.#newFeeds.get(lane) ?? new Set<Feed>()).add(feed));
    lane.users += 1;
    lane.open();
    feed.wake();
    return feed;
  }

  /**
   * A source is restored only from a final checkpoint. That requires that its previous feed is done, and that neither
   * its lane nor its previous lane has any of its slices in flight.
   */
  #claim(feed: Feed): SourcePosition | undefined {
    const { source, lane } = feed;
    const first = this.#feeds.get(source.id)?.[0];
    assert(first !== undefined, () => `${source.id} claims its position after it is done`);
    // Otherwise the previous feed would wait forever for the acknowledgement of its final slice.
    if (first !== feed && first.state === 'ended' && first.lane !== lane && first.lane.isRefused) void first.close();
    if (first !== feed) first.lane.hurry();
    const home = this.#laneOf(this.#positions.get(source.id)?.topic ?? lane.topic);
    if (first !== feed || !lane.settle(source.id) || !(home.settle(source.id) || home.isRefused)) {
      this.#waitingFeeds.add(feed);
      return undefined;
    }
    if (home !== lane && home.isRefused) {
      const message = "a source's earlier topic cannot be read; it resumes from the local copy, and may repeat lines";
      this.#laneParts.logger.warn(message, { source: source.id, topic: home.topic });
    }
    this.#newFeeds.get(lane)?.delete(feed);
    this.#claimForNewSources(lane);
    return this.#positions.claim(source.id, lane.topic);
  }

  /**
   * Claims in bulk. All positions are rewritten before a batch with a new one is sent, so thousands of single claims
   * would take quadratic time.
   */
  #claimForNewSources(lane: TopicLane): void {
    const feeds = this.#newFeeds.get(lane);
    if (feeds === undefined || feeds.size <= singleClaimsMax) return;
    for (const { source } of feeds) {
      const isNew = this.#positions.get(source.id) === undefined && this.#feeds.get(source.id)?.length === 1;
      if (isNew && lane.settle(source.id)) this.#positions.claim(source.id, lane.topic);
    }
    feeds.clear();
  }

  #opened(lane: TopicLane): void {
    for (const feed of [...this.#feeds.values()].flat()) if (feed.lane === lane) feed.reopened();
  }

  #done(feed: Feed): void {
    const { id } = feed.source;
    const rest = this.#feeds.get(id)?.filter((other) => other !== feed) ?? [];
    if (rest.length === 0) this.#feeds.delete(id);
    else this.#feeds.set(id, rest);
    assert(feed.lane.users > 0, () => `${id} leaves ${feed.lane.topic}, which has no users`);
    feed.lane.users -= 1;
    this.#newFeeds.get(feed.lane)?.delete(feed);
    if (feed.isForgotten) this.#forget(id);
    this.#changed();
  }

  #forget(id: string): void {
    this.#positions.forget(id);
    this.#dropObsolete(id);
  }

  #dropObsolete(id: string): void {
    for (const lane of this.#lanes.values()) lane.dropObsolete(id);
  }

  #changed(): void {
    const waiting = [...this.#waitingFeeds];
    this.#waitingFeeds.clear();
    for (const feed of waiting) feed.wake();
    this.#scheduler.poke();
    this.#notifyWatchers();
  }

  #notifyWatchers(): void {
    for (const watcher of this.#watchers) watcher();
  }

  #until(condition: () => boolean, timeoutMs: number | undefined): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        timer?.cancel();
        this.#watchers.delete(watcher);
        resolve();
      };
      const watcher = (): void => (condition() ? end() : undefined);
      const timer = timeoutMs === undefined ? undefined : this.#clock.setAwaitedTimer(timeoutMs, end);
      this.#watchers.add(watcher);
      watcher();
    });
  }
}

const isInUse = ({ users, pendingBytes }: TopicLane): boolean => users > 0 || pendingBytes > 0;

/**
 * An unused lane with a problem is shown too, because sources that moved to another topic may be waiting for its
 * checkpoint.
 */
const isShown = (lane: TopicLane): boolean => isInUse(lane) || (lane.problem !== undefined && !lane.isRefused);
