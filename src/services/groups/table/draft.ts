/** One change of one group while it is planned: its edits, its generations, and the limits of the table. */
import type { SystemTable, TableState } from '../../../server/api/index.js';
import { assert } from '../../../lib/base/assert.js';
import { topicOfStream } from '../../../lib/base/shards.js';
import { groupKeyOf, kinds, metadataBytesOf, topicsOfGroup } from './group-entries.js';
import type { CommittedPosition, GroupGeneration, GroupEntries, GroupEntryKind, StoredLease } from './group-entries.js';
import type { KafkaLease, NewestGeneration, StoredGroup, GroupTableValue, GroupTableValues } from './group-entries.js';
import { requireCapacity } from './limits.js';

export type GroupTable = SystemTable<GroupTableValue, GroupEntries>;
export type GroupsState = TableState<GroupEntries>;

/**
 * Kafka's generations have 31 bits, so they count seconds since 2025. The cap leaves half of the range free even if a
 * clock is far ahead.
 */
const externalClock = { fromUnixMs: Date.UTC(2025, 0), secondsMax: 2 ** 30 };

/** Returns undefined if the shard has no lease, or only one from before a restore. */
export function leaseOf({ entries, epoch }: GroupsState, group: string, stream: string): StoredLease | undefined {
  const lease = entries.group(group).lease.get(stream);
  return lease?.tableEpoch === epoch ? lease : undefined;
}

export class GroupDraft {
  readonly state: GroupsState;
  readonly name: string;
  /** The group as it was before this change. */
  readonly stored: StoredGroup;
  readonly nowUnixMs: number;
  readonly featureLevel: number;
  readonly edits = new Map<string, GroupTableValue | undefined>();
  readonly #bytesMax: number;
  #bytes = 0;

  /** @param bytesMax of one change of the table */
  constructor(state: GroupsState, name: string, nowUnixMs: number, bytesMax: number, featureLevel: number) {
    this.state = state;
    this.name = name;
    this.stored = state.entries.group(name);
    this.nowUnixMs = nowUnixMs;
    this.featureLevel = featureLevel;
    this.#bytesMax = bytesMax;
  }

  /**
   * Whether work that can be split should continue in another change. The margin is wide, because a character may take
   * three bytes, and a few edits may still follow.
   */
  get isFull(): boolean {
    return this.#bytes > this.#bytesMax / 8;
  }

  /** The result includes this draft's edits. */
  checkpoint(stream: string): CommittedPosition | undefined {
    const key = groupKeyOf('checkpoint', stream, this.name);
    return this.edits.has(key)
      ? (this.edits.get(key) as CommittedPosition | undefined)
      : this.stored.checkpoint.get(stream);
  }

  /** The result includes this draft's edits. */
  lease(stream: string): StoredLease | undefined {
    const key = groupKeyOf('lease', stream, this.name);
    return this.edits.has(key)
      ? (this.edits.get(key) as StoredLease | undefined)
      : leaseOf(this.state, this.name, stream);
  }

  set<Each extends GroupEntryKind>(
    kind: Each,
    subject: string,
    value: GroupTableValues[Each] | undefined,
    group = this.name,
  ): void {
    const key = groupKeyOf(kind, subject, group);
    this.edits.set(key, value);
    this.#bytes += JSON.stringify({ key, value }).length;
  }

  /**
   * Gives a shard a new lease. Its generation is above all that any group had. The clock keeps it above those that a restore
   * has made the table forget.
   */
  grant(
    stream: string,
    { member, timeoutMs }: Pick<StoredLease, 'member' | 'timeoutMs'>,
    kafka?: Omit<KafkaLease, 'memberEpoch'>,
  ): void {
    const generation = this.#generation(Math.max(this.#newest('native', '') + 1, this.nowUnixMs));
    const fenced = leaseOf(this.state, this.name, stream)?.generation ?? 0;
    assert(
      generation.generation > fenced,
      () => `group ${this.name}: generation ${generation.generation} of ${stream} does not fence ${fenced}`,
    );
    this.set('generation', 'native', generation, '');
    const lease = { member, timeoutMs, ...generation };
    if (kafka !== undefined) {
      const memberEpoch = this.beginExternalGeneration({ isConsumerProtocol: true });
      return this.set('lease', stream, { ...lease, kafka: { ...kafka, memberEpoch } });
    }
    assert(this.checkpoint(stream) !== undefined, () => `group ${this.name}: ${stream} is leased without a checkpoint`);
    this.set('lease', stream, lease);
    this.endExternalGeneration();
  }

  /**
   * Picks a generation as `grant` does, but counts for each group separately, because Kafka's generations have few
   * bits. Members' epochs are such generations too.
   */
  beginExternalGeneration(marks: Omit<NewestGeneration, keyof GroupGeneration>): number {
    const seconds = Math.min(Math.floor((this.nowUnixMs - externalClock.fromUnixMs) / 1000), externalClock.secondsMax);
    const next = Math.max(this.#newest('external', this.name) + 1, this.#newest('external', '') + 1, seconds);
    this.set('generation', 'external', { ...this.#generation(next), ...marks });
    return next;
  }

  isExternalGeneration(generation: number): boolean {
    const newest = this.stored.generation.get('external');
    return newest?.generation === generation && newest.tableEpoch === this.state.epoch;
  }

  /** Fences the group's Kafka consumers. The next generation will still be a higher one. */
  endExternalGeneration(): void {
    const ended = this.stored.generation.get('external');
    if (ended === undefined) return;
    this.set('generation', 'external', undefined);
    if (ended.generation > this.#newest('external', '')) this.set('generation', 'external', ended, '');
  }

  /** Returns whether all of the group is removed with this change. */
  removeGroup(): boolean {
    this.endExternalGeneration();
    for (const kind of kinds) {
      for (const subject of this.stored[kind].keys()) {
        if (this.isFull) return false;
        this.set(kind, subject, undefined);
      }
    }
    return true;
  }

  /** A change that adds entries calls this after it has set all of them. @throws LogboomError GROUP_LIMIT_REACHED */
  requireCapacity(streams: readonly string[] = []): void {
    if (this.edits.size === 0) return;
    const { checkpoint } = this.stored;
    const edited = [...new Set(streams)].filter((stream) => this.checkpoint(stream) !== checkpoint.get(stream));
    const added = edited.filter((stream) => !checkpoint.has(stream));
    requireCapacityFor(this.state.entries, this.name, added.map(topicOfStream), added.length);
    const growth = (stream: string): number =>
      metadataBytesOf(this.checkpoint(stream)) - metadataBytesOf(checkpoint.get(stream));
    const addedBytes = edited.reduce((sum, stream) => sum + growth(stream), 0);
    requireCapacity('metadataBytes', this.state.entries.metadataBytes, addedBytes);
  }

  #newest(protocol: 'native' | 'external', group: string): number {
    return this.state.entries.group(group).generation.get(protocol)?.generation ?? 0;
  }

  #generation(generation: number): GroupGeneration {
    return { generation, tableEpoch: this.state.epoch };
  }
}

/**
 * Checks that a group may exist, have these topics, and get this many new checkpoints. @throws LogboomError
 * GROUP_LIMIT_REACHED
 */
export function requireCapacityFor(
  entries: GroupEntries,
  group: string,
  topics: readonly string[],
  checkpoints: number,
): void {
  requireCapacity('groups', entries.groupCount, entries.hasGroup(group) ? 0 : 1);
  requireCapacity('checkpoints', entries.counts.checkpoint, checkpoints);
  if (topics.length === 0) return;
  const known = topicsOfGroup(entries.group(group));
  requireCapacity('topicsOfGroup', known.length, new Set([...known, ...topics]).size - known.length);
}
