/** Implements `-A`, `-B` and `-C`: fetches the lines of the same source around each hit, and groups them as grep does. */
import { shardName } from '../../lib/base/shards.js';
import type { Hit, Search } from '../../client/index.js';
import type { OutputLine } from './hit-output.js';

export interface ContextSetup {
  readonly search: Pick<Search, 'context'>;
  readonly before: number;
  readonly after: number;
  readonly reverse: boolean;
  /** Hits whose later lines are not there yet are remembered, and asked for again. */
  readonly follows: boolean;
  /** Whether a line of context is a hit that is still to come. */
  readonly isHit: (line: Hit) => boolean;
  readonly onTruncated: () => void;
  readonly signal: AbortSignal;
}

interface Neighbour {
  readonly hit: Hit;
  readonly stream: string;
  /** The seq of the previous line of the same source, if there is one. */
  readonly previousSeq: number | undefined;
}

interface Group {
  /** The lines in ascending order of seq. */
  readonly lines: Neighbour[];
  /** The position of the group's earliest hit in the order of the search. */
  rank: number;
  /** The group's last hit, while the source has fewer lines after it than are wanted. */
  unfinished: Hit | undefined;
}

export const contextLinesMax = 5000;
/** The maximum number of lines that are fetched at a time. */
const chunkLinesMax = 50_000;
const rememberedMax = 500_000;
const waitingMsMax = 60_000;
const waitingMax = 1000;

const streamOf = ({ topic, shard }: Hit): string => shardName(topic, shard);
const keyOf = (hit: Hit): string => `${hit.seq} ${streamOf(hit)}`;

export class ContextGroups {
  readonly #setup: ContextSetup;
  /** The lines that were shown, in two generations: groups overlap only with recent ones. */
  #shown = [new Set<string>(), new Set<string>()] as const;
  #last: Neighbour | undefined;
  /** Maps each hit that waits for following lines to the time when it began to wait. */
  #waiting = new Map<Hit, number>();

  constructor(setup: ContextSetup) {
    this.#setup = setup;
  }

  get isWaiting(): boolean {
    return this.#waiting.size > 0;
  }

  /**
   * Yields the lines to show for the next hits of the search, and those that have come after earlier ones. None is
   * shown twice.
   *
   * @param areLast no hit comes after these
   */
  async *linesOf(hits: readonly Hit[], areLast: boolean): AsyncGenerator<OutputLine[]> {
    const { before, after } = this.#setup;
    const known = new Set(hits.map(keyOf));
    const isHit = (hit: Hit): boolean => known.has(keyOf(hit)) || (!areLast && this.#setup.isHit(hit));
    const size = Math.max(1, Math.floor(chunkLinesMax / (before + after + 2)));
    for (let at = 0; at === 0 || at < hits.length; at += size) {
      const groups = await this.#groupsOf([...this.#waiting.keys(), ...hits.slice(at, at + size)]);
      this.#wait(groups);
      yield groups.flatMap((group) => this.#show(group, isHit));
    }
  }

  async #groupsOf(hits: readonly Hit[]): Promise<Group[]> {
    const shards = new Map<string, Map<number, { hit: Hit; rank: number }>>();
    for (const [rank, hit] of hits.entries()) {
      const ofShard = shards.get(streamOf(hit)) ?? new Map<number, { hit: Hit; rank: number }>();
      shards.set(streamOf(hit), ofShard.set(hit.seq, { hit, rank }));
    }
    const groups: Group[] = [];
    for (const ofShard of shards.values()) for (const group of await this.#groupsOfShard(ofShard)) groups.push(group);
    return groups.sort((one, other) => one.rank - other.rank);
  }

  async #groupsOfShard(hits: ReadonlyMap<number, { hit: Hit; rank: number }>): Promise<Group[]> {
    const { search, before, after, signal } = this.#setup;
    const [{ hit: first }] = hits.values() as unknown as [{ hit: Hit }];
    const stream = streamOf(first);
    const records = {
      topic: first.topic,
      shard: first.shard,
      seqs: [...hits.keys()].sort((one, other) => one - other),
    };
    const groups: Group[] = [];
    const groupOfSeq = new Map<number, Group>();
    // One line more tells whether a group goes on where another one ends.
    const options = { before: Math.min(before + 1, contextLinesMax), after, signal };
    for await (const { seq, hits: window, truncated } of search.context(records, options)) {
      const own = window.findIndex((line) => line.seq === seq);
      const { hit, rank = 0 } = hits.get(seq) ?? {};
      const lacksLater = window.length - own - 1 < after;
      if (truncated && (own < before || lacksLater)) this.#setup.onTruncated();
      const group = groupOfSeq.get(window[0]?.seq ?? seq) ?? { lines: [], rank, unfinished: undefined };
      if (group.lines.length === 0) groups.push(group);
      group.rank = Math.min(group.rank, rank);
      group.unfinished = lacksLater && !truncated ? hit : undefined;
      for (const [index, line] of window.entries()) {
        if (index < own - before || groupOfSeq.has(line.seq)) continue;
        groupOfSeq.set(line.seq, group);
        group.lines.push({ hit: line, stream, previousSeq: window[index - 1]?.seq });
      }
    }
    return groups;
  }

  #wait(groups: readonly Group[]): void {
    if (!this.#setup.follows) return;
    const nowMs = performance.now();
    const waiting = groups
      .flatMap(({ unfinished }) => unfinished ?? [])
      .map((hit) => [hit, this.#waiting.get(hit) ?? nowMs] as const);
    this.#waiting = new Map(waiting.filter(([, sinceMs]) => nowMs - sinceMs < waitingMsMax).slice(-waitingMax));
  }

  #show({ lines }: Group, isHit: (line: Hit) => boolean): OutputLine[] {
    const { reverse } = this.#setup;
    const shown: OutputLine[] = [];
    for (const line of reverse ? lines.toReversed() : lines) {
      if (!this.#remember(keyOf(line.hit))) continue;
      const last = this.#last;
      const [earlier, later] = reverse ? [line, last] : [last, line];
      const goesOn = last?.stream === line.stream && later?.previousSeq === earlier?.hit.seq;
      shown.push({ hit: line.hit, isContext: !isHit(line.hit), beginsGroup: last !== undefined && !goesOn });
      this.#last = line;
    }
    return shown;
  }

  /** Returns whether the key is new. */
  #remember(key: string): boolean {
    const [recent, older] = this.#shown;
    if (recent.has(key) || older.has(key)) return false;
    if (recent.add(key).size >= rememberedMax) this.#shown = [new Set(), recent];
    return true;
  }
}
