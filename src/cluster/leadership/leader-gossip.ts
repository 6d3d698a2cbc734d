/**
 * Who leads which partition, and who may lead more, as the nodes themselves tell every other: a node that has no replica of a partition hears of its
 * elections in no other way. What is told is a hint; whoever is sent to a node that does not lead is refused there.
 */
import { isLogboomError } from '../../base/errors.js';
import { sleep, untilNextRoundMs } from '../../base/ports/clock.js';
import { asPartitionId, type NodeId, type PartitionId } from '../../base/ids.js';
import type { Environment } from '../../base/ports/environment.js';
import type { CallMethod } from '../../transport/index.js';

export const leadersMethod = 'leaders';

/** What holds up a group changes without a word; and who has lately connected has been told nothing. */
const checkEveryMs = 2000;
/** A message that was lost is made up for by the next one. */
const repeatMs = 10_000;
const requestBytesMax = 256 * 1024;
/** In the place of a partition: the node is to lead nothing more. Builds that do not know of it take it for a partition that nobody asks for. */
const leadsNoMore = asPartitionId(-1);

export interface Led {
  readonly partitionId: PartitionId;
  /** Raft's; of two nodes that say they lead, the one with the higher is right. */
  readonly term: number;
  /** What holds up the group on its way to its placement, in a word; empty when nothing does. */
  readonly waitsFor: string;
}

export interface LeaderGossipParts {
  readonly environment: Pick<Environment, 'clock' | 'logger'>;
  /** What this node leads. */
  readonly led: () => readonly Led[];
  /** Whether it may be given leaderships. */
  readonly mayLead: () => boolean;
  /** Nodes that answer, and what tells one connection from the next. */
  readonly peers: () => ReadonlyMap<NodeId, unknown>;
  readonly call: (nodeId: NodeId, request: Uint8Array) => Promise<unknown>;
}

/** What another node has told, and the same as it came. */
interface Heard {
  readonly text: string;
  readonly mayLead: boolean;
  readonly led: ReadonlyMap<PartitionId, Led>;
}

/** What another node was told, and when. */
interface Told {
  readonly text: string;
  readonly connection: unknown;
  readonly atMs: number;
}

export class LeaderGossip {
  readonly #parts: LeaderGossipParts;
  readonly #stopping = new AbortController();
  readonly #heard = new Map<NodeId, Heard>();
  readonly #told = new Map<NodeId, Told>();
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

  /** What this node leads has changed. */
  changed(): void {
    this.#isDue = true;
    this.#wake?.();
  }

  /** The node that says it leads, of the newest term; of others than this one. */
  leaderOf(partitionId: PartitionId): NodeId | undefined {
    return this.#newest(partitionId)?.nodeId;
  }

  termOf(partitionId: PartitionId): number {
    return this.#newest(partitionId)?.term ?? 0;
  }

  waitReason(partitionId: PartitionId): string {
    return this.#newest(partitionId)?.waitsFor ?? '';
  }

  /** True of a node that has told nothing yet. */
  mayLead(nodeId: NodeId): boolean {
    return this.#heard.get(nodeId)?.mayLead ?? true;
  }

  #newest(partitionId: PartitionId): (Led & { readonly nodeId: NodeId }) | undefined {
    let newest: (Led & { readonly nodeId: NodeId }) | undefined;
    for (const [nodeId, { led }] of this.#heard) {
      const found = led.get(partitionId);
      if (found !== undefined && found.term > (newest?.term ?? -1)) newest = { ...found, nodeId };
    }
    return newest;
  }

  /** Calls back after another node has told something new, until the answered function is called. */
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
        if (hello.nodeId !== undefined) this.#onTold(hello.nodeId, new TextDecoder().decode(request));
        return new Uint8Array(0);
      },
    };
  }

  #onTold(nodeId: NodeId, text: string): void {
    if (this.#heard.get(nodeId)?.text === text) return;
    this.#heard.set(nodeId, { text, ...decode(text) });
    for (const watcher of [...this.#watchers]) watcher();
  }

  async #repeat(): Promise<void> {
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      this.#isDue = false;
      this.#tell();
      await this.#pause();
    }
  }

  /** Those who have not heard of this, or not for long. */
  #tell(): void {
    const { environment, led, mayLead, peers, call } = this.#parts;
    const leads = led().map(({ partitionId, term, waitsFor }) => [partitionId, term, waitsFor]);
    const text = JSON.stringify(mayLead() ? leads : [...leads, [leadsNoMore, 0, '']]);
    const request = new TextEncoder().encode(text);
    const nowMs = environment.clock.monotonicMs();
    for (const [nodeId, connection] of peers()) {
      const told = this.#told.get(nodeId);
      const isTold = told?.text === text && told.connection === connection && nowMs - told.atMs < repeatMs;
      if (isTold) continue;
      this.#told.set(nodeId, { text, connection, atMs: nowMs });
      // Not waited for: a node that does not answer must not keep the others from hearing of the next change.
      call(nodeId, request).catch((error: unknown) => {
        this.#told.delete(nodeId);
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

function decode(text: string): Omit<Heard, 'text'> {
  const list = JSON.parse(text) as [PartitionId, number, string][];
  const led = new Map(list.map(([partitionId, term, waitsFor]) => [partitionId, { partitionId, term, waitsFor }]));
  return { mayLead: !led.delete(leadsNoMore), led };
}
