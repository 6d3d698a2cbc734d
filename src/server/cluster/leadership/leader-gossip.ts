/**
 * Each node tells every other node which partitions it leads, how busy they are, and why it is unfit to lead, if it is.
 * A node without a replica of a partition has no other way to learn of its elections. This is only a hint: a node
 * that does not lead rejects the requests sent to it.
 */
import { isLogboomError } from '../../../lib/base/errors.js';
import { sleep, untilNextRoundMs } from '../../../lib/base/ports/clock.js';
import { asPartitionId, type NodeId, type PartitionId } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { LoadSample } from '../../../core/metadata/index.js';
import type { CallMethod } from '../../../core/transport/index.js';
import { diskFull, handicapOf, stopping, type UnfitCause } from '../fitness/fitness.js';

export const leadersMethod = 'leaders';

/**
 * The announcement is also checked periodically, because a changed wait reason triggers no event, and a newly connected
 * peer has received nothing yet.
 */
const checkEveryMs = 2000;
/** Announcements are repeated, in case one was lost. */
const repeatMs = 10_000;
const requestBytesMax = 256 * 1024;
/**
 * This sentinel partition id means that the node must get no more leaderships. Older builds treat it as an unused
 * partition.
 */
const leadsNoMore = asPartitionId(-1);
/** This sentinel means that the node rejects appends for lack of disk space. */
const shortOfSpace = asPartitionId(-2);
/** This sentinel has the causes of unfitness, as JSON, in place of a wait reason. Release 0.4.0 knows only the two above. */
const unfitCauses = asPartitionId(-3);
/** This sentinel has the loads of the busy partitions in the same way. */
const busyLoads = asPartitionId(-4);
/** This sentinel means that the node has the setting cluster.strictZones. */
const wantsStrictZones = asPartitionId(-5);
/** This sentinel has the peers that the node finds unsteady, as JSON. */
const unsteadyPeers = asPartitionId(-6);

export interface Led {
  readonly partitionId: PartitionId;
  /** The Raft term. If two nodes claim to lead, the higher term wins. */
  readonly term: number;
  /** The reason why the group's reconciliation is waiting, or empty if it is not. */
  readonly waitsFor: string;
  /** Whether an operator has put the leadership here, so that balancing leaves it alone. */
  readonly isHeld: boolean;
}

export interface LeaderGossipParts {
  readonly environment: Pick<Environment, 'clock' | 'logger'>;
  /** The partitions that this node leads. */
  readonly led: () => readonly Led[];
  readonly causes: () => readonly UnfitCause[];
  readonly load: () => LoadSample;
  readonly unsteady: () => ReadonlyMap<NodeId, string>;
  readonly strictZones: boolean;
  readonly isRemoved: (nodeId: NodeId) => boolean;
  /** The connected nodes, each with a value that identifies the current connection. */
  readonly peers: () => ReadonlyMap<NodeId, unknown>;
  readonly call: (nodeId: NodeId, request: Uint8Array) => Promise<unknown>;
}

/** A peer's last announcement, decoded and as received. */
interface ReceivedAnnouncement {
  readonly text: string;
  readonly causes: readonly UnfitCause[];
  readonly isShortOfSpace: boolean;
  readonly load: LoadSample;
  readonly unsteady: ReadonlyMap<NodeId, string>;
  readonly strictZones: boolean;
  readonly led: ReadonlyMap<PartitionId, Led>;
}

/** The last announcement sent to a peer. */
interface SentAnnouncement {
  readonly text: string;
  readonly connection: unknown;
  readonly atMs: number;
}

export class LeaderGossip {
  readonly #parts: LeaderGossipParts;
  readonly #stopping = new AbortController();
  readonly #received = new Map<NodeId, ReceivedAnnouncement>();
  readonly #sent = new Map<NodeId, SentAnnouncement>();
  readonly #watchers = new Set<() => void>();
  #wake: (() => void) | undefined;
  #isDue = false;
  #loop: Promise<void> | undefined;

  constructor(parts: LeaderGossipParts) {
    this.#parts = parts;
  }

  run(): void {
    this.#loop = this.#repeat();
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#wake?.();
    await this.#loop;
  }

  /** Call it when this node's leaderships or its fitness have changed. */
  changed(): void {
    this.#isDue = true;
    this.#wake?.();
  }

  /** Returns the other node that claims to lead the partition in the highest term. */
  leaderOf(partitionId: PartitionId): NodeId | undefined {
    return this.#newest(partitionId)?.nodeId;
  }

  termOf(partitionId: PartitionId): number {
    return this.#newest(partitionId)?.term ?? 0;
  }

  waitReason(partitionId: PartitionId): string {
    return this.#newest(partitionId)?.waitsFor ?? '';
  }

  isHeld(partitionId: PartitionId): boolean {
    return this.#newest(partitionId)?.isHeld ?? false;
  }

  /** A node that has announced nothing yet counts as fit. */
  causesOf(nodeId: NodeId): readonly UnfitCause[] {
    return this.#received.get(nodeId)?.causes ?? [];
  }

  /** Returns why the node `from` finds the node `about` unsteady, if it does. */
  complaintOf(from: NodeId, about: NodeId): string | undefined {
    return this.#received.get(from)?.unsteady.get(about);
  }

  /** Returns false for a node that has announced nothing yet. */
  isShortOfSpace(nodeId: NodeId): boolean {
    return this.#received.get(nodeId)?.isShortOfSpace ?? false;
  }

  /** One node with the setting is enough, so that a node which was added without it cannot lift the rule. It counts while it is down. */
  get hasStrictZones(): boolean {
    const { strictZones, isRemoved } = this.#parts;
    return strictZones || [...this.#received].some(([nodeId, said]) => said.strictZones && !isRemoved(nodeId));
  }

  /** The last word of a node that is no longer connected does not count. */
  get loads(): LoadSample[] {
    return [...this.#parts.peers().keys()].flatMap((nodeId) => this.#received.get(nodeId)?.load ?? []);
  }

  #newest(partitionId: PartitionId): (Led & { readonly nodeId: NodeId }) | undefined {
    let newest: (Led & { readonly nodeId: NodeId }) | undefined;
    for (const [nodeId, { led }] of this.#received) {
      const found = led.get(partitionId);
      if (found !== undefined && found.term > (newest?.term ?? -1)) newest = { ...found, nodeId };
    }
    return newest;
  }

  /** Calls back when a peer's announcement changes. Returns a function that unsubscribes. */
  watch(onChange: () => void): () => void {
    const watcher = (): void => onChange();
    this.#watchers.add(watcher);
    return () => void this.#watchers.delete(watcher);
  }

  get handler(): CallMethod {
    return {
      kind: 'unary',
      access: 'members',
      requestBytesMax,
      handle: async (request, { hello }) => {
        if (hello.nodeId !== undefined) this.#onAnnouncement(hello.nodeId, new TextDecoder().decode(request));
        return new Uint8Array(0);
      },
    };
  }

  #onAnnouncement(nodeId: NodeId, text: string): void {
    if (this.#received.get(nodeId)?.text === text) return;
    this.#received.set(nodeId, { text, ...decode(text) });
    for (const watcher of [...this.#watchers]) watcher();
  }

  async #repeat(): Promise<void> {
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      this.#isDue = false;
      this.#announce();
      await this.#pause();
    }
  }

  /** Sends the announcement to each peer that has not been sent it recently on its current connection. */
  #announce(): void {
    const { environment, peers, call } = this.#parts;
    const text = encode(this.#parts);
    const request = new TextEncoder().encode(text);
    const nowMs = environment.clock.monotonicMs();
    for (const [nodeId, connection] of peers()) {
      const sent = this.#sent.get(nodeId);
      const isSent = sent?.text === text && sent.connection === connection && nowMs - sent.atMs < repeatMs;
      if (isSent) continue;
      this.#sent.set(nodeId, { text, connection, atMs: nowMs });
      // The call is not awaited, because an unresponsive node must not delay the next announcement to the others.
      call(nodeId, request).catch((error: unknown) => {
        this.#sent.delete(nodeId);
        if (!isLogboomError(error)) environment.logger.error('leader announcement failed', { peer: nodeId, error });
      });
    }
  }

  async #pause(): Promise<void> {
    if (this.#isDue) return;
    const woken = new AbortController();
    this.#wake = () => woken.abort();
    const { clock } = this.#parts.environment;
    await sleep(clock, untilNextRoundMs(clock, checkEveryMs), woken.signal);
    this.#wake = undefined;
  }
}

type Row = [partitionId: PartitionId, term: number, waitsFor: string, isHeld?: boolean];

function encode(parts: LeaderGossipParts): string {
  const [causes, load, unsteady] = [parts.causes(), parts.load(), parts.unsteady()];
  const rows = parts.led().map(({ partitionId, term, waitsFor, isHeld }): Row => [partitionId, term, waitsFor, isHeld]);
  if (handicapOf(causes) > 0) rows.push([leadsNoMore, 0, '']);
  if (causes.some(({ code }) => code === 'DISK_FULL')) rows.push([shortOfSpace, 0, '']);
  if (causes.length > 0) rows.push([unfitCauses, 0, JSON.stringify(causes)]);
  if (load.size > 0) rows.push([busyLoads, 0, JSON.stringify([...load])]);
  if (parts.strictZones) rows.push([wantsStrictZones, 0, '']);
  if (unsteady.size > 0) rows.push([unsteadyPeers, 0, JSON.stringify([...unsteady])]);
  return JSON.stringify(rows);
}

function decode(text: string): Omit<ReceivedAnnouncement, 'text'> {
  const rows = JSON.parse(text) as Row[];
  const led = new Map(
    rows.map(([partitionId, term, waitsFor, isHeld = false]) => [partitionId, { partitionId, term, waitsFor, isHeld }]),
  );
  const isShortOfSpace = led.delete(shortOfSpace);
  const implied = led.delete(leadsNoMore) ? [isShortOfSpace ? diskFull : stopping] : [];
  const stated = led.get(unfitCauses)?.waitsFor;
  led.delete(unfitCauses);
  const load = new Map(JSON.parse(led.get(busyLoads)?.waitsFor ?? '[]') as [PartitionId, number][]);
  led.delete(busyLoads);
  const unsteady = new Map(JSON.parse(led.get(unsteadyPeers)?.waitsFor ?? '[]') as [NodeId, string][]);
  led.delete(unsteadyPeers);
  const strictZones = led.delete(wantsStrictZones);
  return {
    causes: stated === undefined ? implied : (JSON.parse(stated) as UnfitCause[]),
    isShortOfSpace,
    load,
    unsteady,
    strictZones,
    led,
  };
}
