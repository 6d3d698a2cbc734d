/**
 * The entries of the system stream `@groups`, indexed by group. A key is `KIND SUBJECT GROUP`, and only the group can have
 * spaces. A group exists while it has an entry. docs/formats/system-streams.md lists the kinds.
 */
import type { TableEntries } from '../../../server/api/index.js';
import { topicOfStream } from '../../../lib/base/shards.js';

export interface GroupPosition {
  readonly seq: number;
  /** The epoch of the shard's stream. */
  readonly epoch: number;
}

export interface CommittedPosition extends GroupPosition {
  readonly timeMs: number;
  readonly metadata?: string;
  /** The last position in another stream of this name, which a recovery may bring back. It is stored from feature level 6 on. */
  readonly displaced?: GroupPosition | undefined;
}

export interface GroupGeneration {
  readonly generation: number;
  /** A generation counts only in the epoch of `@groups` that it was given in, so a restore ends it. */
  readonly tableEpoch: number;
}

export interface NewestGeneration extends GroupGeneration {
  /** The members are not consumers, so no topics decide who may use the group. That takes `admin` on its name. */
  readonly isReserved?: true;
  /** The group has last used Kafka's consumer protocol (KIP-848), so the generation is a member's epoch. */
  readonly isConsumerProtocol?: true;
}

export interface StoredLease extends GroupGeneration {
  readonly member: string;
  /** How long a new coordinator waits for the member. */
  readonly timeoutMs: number;
  /** The member is a Kafka consumer. Such leases are stored from feature level 6 on. */
  readonly kafka?: KafkaLease;
}

export interface KafkaLease {
  /** The member's epoch is at least this from the response on that tells it of the lease. */
  readonly memberEpoch: number;
  /** The epoch of the shard's stream. The shard may have no checkpoint that could name it. */
  readonly streamEpoch: number;
  readonly instanceId?: string | undefined;
}

export interface LastUse {
  /** The group has not been used after this Unix time. */
  readonly timeMs: number;
  /** The time counts only in this epoch of `@groups`, because a restore loses the uses since its snapshot. */
  readonly tableEpoch: number;
}

/** The value of each kind of entry. */
export interface GroupTableValues {
  /** The subject is a stream. */
  readonly checkpoint: CommittedPosition;
  /** The subject is a stream. */
  readonly lease: StoredLease;
  /**
   * The subject is a topic. The value is its number of shards when the group first subscribed to it, or was first reset
   * in all of them.
   */
  readonly subscribed: number;
  /** The subject is a topic, and the value is in bytes. */
  readonly hold: number;
  /**
   * The subject is a protocol, and the value is its newest generation. The group `''` has the highest of those that no
   * group keeps.
   */
  readonly generation: NewestGeneration;
  /**
   * The subject is a topic, and the value is an export's definition. src/services/export defines its form, and that of
   * `progress`.
   */
  readonly export: object;
  /** The subject is a stream. */
  readonly progress: object;
  /** The only subject is `until`. The entry is written only if groups expire. */
  readonly used: LastUse;
}

export type GroupEntryKind = keyof GroupTableValues;
export type GroupTableValue = GroupTableValues[GroupEntryKind];

type Maps = { readonly [Each in GroupEntryKind]: Map<string, GroupTableValues[Each]> } & {
  /** The number of checkpoints in each topic. */
  readonly checkpointTopics: Map<string, number>;
};
/** The entries of one group, by kind and subject. */
export type StoredGroup = { readonly [Each in GroupEntryKind]: ReadonlyMap<string, GroupTableValues[Each]> } & {
  readonly checkpointTopics: ReadonlyMap<string, number>;
};

const newMaps = (): Maps => ({
  checkpoint: new Map(),
  lease: new Map(),
  subscribed: new Map(),
  hold: new Map(),
  generation: new Map(),
  export: new Map(),
  progress: new Map(),
  used: new Map(),
  checkpointTopics: new Map(),
});
const noGroup: StoredGroup = newMaps();

export const kinds: readonly GroupEntryKind[] = [
  'checkpoint',
  'lease',
  'subscribed',
  'hold',
  'generation',
  'export',
  'progress',
  'used',
];

/** No request can name such a group, because it has a control character. */
const exportPrefix = '\texport ';
export const exportGroupOf = (name: string): string => exportPrefix + name;

export const groupKeyOf = (kind: GroupEntryKind, subject: string, group: string): string =>
  `${kind} ${subject} ${group}`;

function parseKey(key: string): { readonly kind: GroupEntryKind; readonly subject: string; readonly group: string } {
  const first = key.indexOf(' ');
  const second = key.indexOf(' ', first + 1);
  return {
    kind: key.slice(0, first) as GroupEntryKind,
    subject: key.slice(first + 1, second),
    group: key.slice(second + 1),
  };
}

export function topicsOfGroup({ checkpointTopics, subscribed, hold }: StoredGroup): string[] {
  return [...new Set([...checkpointTopics.keys(), ...subscribed.keys(), ...hold.keys()])].sort();
}

export const isReserved = ({ generation }: StoredGroup): boolean => generation.get('external')?.isReserved === true;

export const metadataBytesOf = (checkpoint: CommittedPosition | undefined): number =>
  Buffer.byteLength(checkpoint?.metadata ?? '');

export class GroupEntries implements TableEntries<GroupTableValue> {
  readonly #groups = new Map<string, Maps>();
  readonly #counts: Record<GroupEntryKind, number> = {
    checkpoint: 0,
    lease: 0,
    subscribed: 0,
    hold: 0,
    generation: 0,
    export: 0,
    progress: 0,
    used: 0,
  };
  readonly #exportGroups = new Set<string>();
  #metadataBytes = 0;

  get size(): number {
    return kinds.reduce((sum, kind) => sum + this.#counts[kind], 0);
  }

  get counts(): Readonly<Record<GroupEntryKind, number>> {
    return this.#counts;
  }

  get metadataBytes(): number {
    return this.#metadataBytes;
  }

  get groupCount(): number {
    return this.#groups.size - Number(this.#groups.has('')) - this.#exportGroups.size;
  }

  /** `groupNames` leaves these groups out. */
  get exportGroups(): ReadonlySet<string> {
    return this.#exportGroups;
  }

  groupNames(): string[] {
    return [...this.#groups.keys()].filter((name) => name !== '' && !this.#exportGroups.has(name));
  }

  hasGroup(name: string): boolean {
    return this.#groups.has(name);
  }

  /** Returns an empty group if there is none of that name. */
  group(name: string): StoredGroup {
    return this.#groups.get(name) ?? noGroup;
  }

  get(key: string): GroupTableValue | undefined {
    const { kind, subject, group } = parseKey(key);
    return this.group(group)[kind].get(subject);
  }

  set(key: string, value: GroupTableValue): void {
    const { kind, subject, group } = parseKey(key);
    const maps = this.#groups.get(group) ?? newMaps();
    this.#groups.set(group, maps);
    if (group.startsWith(exportPrefix)) this.#exportGroups.add(group);
    this.#count(kind, maps[kind].get(subject), -1);
    this.#count(kind, value, 1);
    if (kind === 'checkpoint' && !maps.checkpoint.has(subject)) countTopic(maps, subject, 1);
    (maps[kind] as Map<string, GroupTableValue>).set(subject, value);
  }

  delete(key: string): void {
    const { kind, subject, group } = parseKey(key);
    const maps = this.#groups.get(group);
    if (maps === undefined) return;
    this.#count(kind, maps[kind].get(subject), -1);
    if (maps[kind].delete(subject) && kind === 'checkpoint') countTopic(maps, subject, -1);
    if (kinds.some((each) => maps[each].size > 0)) return;
    this.#groups.delete(group);
    this.#exportGroups.delete(group);
  }

  *keys(): Iterable<string> {
    for (const [group, maps] of this.#groups) {
      for (const kind of kinds) for (const subject of maps[kind].keys()) yield groupKeyOf(kind, subject, group);
    }
  }

  #count(kind: GroupEntryKind, value: GroupTableValue | undefined, sign: 1 | -1): void {
    if (value === undefined) return;
    this.#counts[kind] += sign;
    if (kind === 'checkpoint') this.#metadataBytes += sign * metadataBytesOf(value as CommittedPosition);
  }
}

function countTopic({ checkpointTopics }: Maps, stream: string, sign: 1 | -1): void {
  const topic = topicOfStream(stream);
  const count = (checkpointTopics.get(topic) ?? 0) + sign;
  if (count === 0) checkpointTopics.delete(topic);
  else checkpointTopics.set(topic, count);
}
