/**
 * A copy of a `SystemTable` in the memory of every node, for decisions that cannot wait for a call. A node asks the table's leader
 * for the records that it lacks: periodically, and when another node announces a change.
 */
import * as z from 'zod';
import { ifInTime } from '../../../lib/async/if-in-time.js';
import { PeriodicTask } from '../../../lib/async/periodic-task.js';
import { fourthFeatureLevel } from '../../../lib/base/feature-level.js';
import type { NodeId } from '../../../lib/base/ids.js';
import type { SystemStream } from '../../../lib/base/shards.js';
import { serveLeaderCall, type LeaderCall, type LeaderCallParts } from '../common/leader-call.js';
import { SystemRecords, type SystemStreamParts } from './system-stream.js';
import { SystemTable } from './system-table.js';

export interface TableMirrorParts<Value> {
  readonly name: SystemStream;
  readonly tableParts: SystemStreamParts;
  readonly cluster: LeaderCallParts & { readonly nodes: { readonly known: readonly { readonly id: NodeId }[] } };
  readonly nodeId: NodeId;
  /** Returns the pause between polls. Each costs the leader a round of heartbeats. */
  readonly pollMs: () => number;
  /** Selects the keys that the copies have. The default is all of them. */
  readonly isCopied?: (key: string) => boolean;
  /** Runs after the first load and after whole changes. Later changes may modify `entries` in place. */
  readonly onChange: (entries: ReadonlyMap<string, Value>) => void;
  /** A node confirms a change only if this succeeds, so that it can store what must outlast a crash. */
  readonly beforeConfirming?: () => Promise<void>;
}

const positionSchema = z.object({ epoch: z.number(), seq: z.number() });
type Position = z.infer<typeof positionSchema>;

interface Page<Value> {
  /** The stream no longer has the position that was asked for, so the page begins at its first record. */
  readonly isRestart: boolean;
  readonly edits: readonly { readonly key: string; readonly value?: Value | undefined }[];
  readonly next: Position;
  readonly isEnd: boolean;
}

const noStream: Position = { epoch: 0, seq: 0 };
const retryMs = 250;
const timeoutMs = 2000;

export class TableMirror<Value> {
  /** Only the leader can change the table. Call `spread` afterwards. */
  readonly table: SystemTable<Value>;
  readonly #parts: TableMirrorParts<Value>;
  readonly #records: SystemRecords<Value>;
  readonly #askLeader: LeaderCall<Position, Page<Value>>;
  readonly #refreshCall: string;
  readonly #polls: PeriodicTask;
  readonly #stopping = new AbortController();
  #entries = new Map<string, Value>();
  #position = noStream;
  #confirmedMs = -Infinity;
  #lastRefresh = Promise.resolve(false);
  #nextRefresh: Promise<boolean> | undefined;

  constructor(parts: TableMirrorParts<Value>) {
    const { name, tableParts, cluster } = parts;
    this.#parts = parts;
    this.table = new SystemTable<Value>(name, tableParts, { newEntries: () => new Map(), waitingMax: 1000 });
    this.#records = new SystemRecords(name, tableParts);
    this.#askLeader = serveLeaderCall(cluster, {
      name: `${name.slice(1)}-changes`,
      request: positionSchema,
      answer: z.custom<Page<Value>>(),
      handle: (position, signal) => this.#pageAt(position, signal),
    });
    this.#refreshCall = `${name.slice(1)}-refresh`;
    cluster.peers.handle(this.#refreshCall, {
      kind: 'unary',
      access: 'members',
      requestBytesMax: 64,
      handle: async () => Uint8Array.of(Number(await this.#confirm())),
    });
    let hasSucceeded = false;
    const pauseMs = (): number => (hasSucceeded ? parts.pollMs() : retryMs);
    this.#polls = new PeriodicTask(tableParts.environment.clock, pauseMs, async () => {
      // Below this level the leader may not know the call.
      hasSucceeded = tableParts.featureLevel() >= fourthFeatureLevel && (await this.refresh());
    });
  }

  get entries(): ReadonlyMap<string, Value> {
    return this.#entries;
  }

  /** The epoch is 0 until the table is first written. A restore changes it. */
  get epoch(): number {
    return this.#position.epoch;
  }

  /** The copy has every change that was acknowledged at least this long ago. The age is infinite before the first load. */
  get ageMs(): number {
    return this.#parts.tableParts.environment.clock.monotonicMs() - this.#confirmedMs;
  }

  run(): void {
    this.#polls.run();
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#polls.stop();
  }

  /** Returns whether the copy now has every change that was acknowledged before the call. It never rejects. */
  refresh(): Promise<boolean> {
    // A refresh in progress may have asked too early, so callers share the one after it.
    this.#nextRefresh ??= this.#lastRefresh.then(() => {
      this.#nextRefresh = undefined;
      return this.#catchUp().catch((error: unknown) => {
        const { tableParts, name } = this.#parts;
        if (!this.#stopping.signal.aborted) tableParts.environment.logger.error(`copying ${name} failed`, { error });
        return false;
      });
    });
    this.#lastRefresh = this.#nextRefresh;
    return this.#nextRefresh;
  }

  /** Has all nodes refresh their copies, and returns those that did not confirm it. */
  async spread(): Promise<NodeId[]> {
    const { cluster, nodeId: self } = this.#parts;
    const refresh = async (id: NodeId): Promise<boolean> =>
      id === self ? this.#confirm() : (await cluster.peers.call(id, this.#refreshCall, new Uint8Array()))[0] === 1;
    const ids = [self, ...cluster.nodes.known.map(({ id }) => id)].sort((one, other) => one - other);
    const confirmations = await Promise.all(ids.map((id) => refresh(id).catch(() => false)));
    return ids.filter((_, index) => !confirmations[index]);
  }

  async #confirm(): Promise<boolean> {
    const isCurrent = await this.refresh();
    if (isCurrent) await this.#parts.beforeConfirming?.();
    return isCurrent;
  }

  async #catchUp(): Promise<boolean> {
    const { name, tableParts, onChange } = this.#parts;
    const { clock } = tableParts.environment;
    // The answer may be long on its way, so its age counts from before the question.
    const askedMs = clock.monotonicMs();
    // A page may end inside a change, so nothing is applied before the last one.
    const edits = new Map<string, Value | undefined>();
    let isNew = this.#confirmedMs === -Infinity;
    let position = this.#position;
    const ask = (signal: AbortSignal): Promise<Page<Value>> =>
      this.#askLeader(tableParts.router.partitionOf(name), position, signal);
    for (let isEnd = false; !isEnd;) {
      const page = await ifInTime(clock, { ms: timeoutMs, signal: this.#stopping.signal }, ask);
      if (page === undefined) return false;
      if (page.isRestart) edits.clear();
      isNew ||= page.isRestart;
      for (const { key, value } of page.edits) edits.set(key, value);
      ({ next: position, isEnd } = page);
    }
    if (isNew) this.#entries = new Map();
    for (const [key, value] of edits) {
      if (value === undefined) this.#entries.delete(key);
      else this.#entries.set(key, value);
    }
    this.#position = position;
    this.#confirmedMs = askedMs;
    if (isNew || edits.size > 0) onChange(this.#entries);
    return true;
  }

  async #pageAt(asked: Position, signal: AbortSignal): Promise<Page<Value>> {
    // A deposed leader must not vouch for its old state.
    await this.table.read(signal);
    const { epoch = 0, firstSeq = 0, nextSeq = 0 } = this.#records.stream ?? {};
    const isRestart = asked.epoch !== epoch || asked.seq < firstSeq || asked.seq > nextSeq;
    const seq = isRestart ? firstSeq : asked.seq;
    const { edits, isEnd } = seq === nextSeq ? { edits: [], isEnd: true } : await this.#records.readPage(seq);
    const copied = edits.filter(([key]) => this.#parts.isCopied?.(key) ?? true).map(([key, value]) => ({ key, value }));
    return { isRestart, edits: copied, next: { epoch, seq: seq + edits.length }, isEnd };
  }
}
