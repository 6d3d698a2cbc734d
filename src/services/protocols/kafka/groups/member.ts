/** A member of a classic group, and how members agree on a protocol. */
import type { Timer } from '../../../../lib/base/ports/clock.js';

/** An assignor, and the subscription that goes with it. */
export interface MemberProtocol {
  readonly name: string;
  readonly metadata: Buffer;
}

export interface Identity {
  readonly memberId: string;
  /** The `group.instance.id` of a static member. */
  readonly instanceId: string | null;
}

/** The properties that a member declares when it joins. */
export interface Profile {
  /** `consumer`, or another kind of program, such as `connect`. All members of a group have the same. */
  readonly protocolType: string;
  readonly clientId: string;
  readonly clientHost: string;
  readonly sessionTimeoutMs: number;
  readonly rebalanceTimeoutMs: number;
  /** The supported protocols, in order of preference. */
  readonly protocols: readonly MemberProtocol[];
  readonly topics: readonly string[];
  /** The member's token lacks `admin` on the group's name. */
  readonly isGuest?: boolean;
}

export interface Joined {
  readonly generation: number;
  readonly protocolName: string;
  readonly leaderId: string;
  readonly memberId: string;
  /** Only the leader gets the members. The list is empty for the others. */
  readonly members: readonly (Identity & { readonly metadata: Buffer })[];
  /** The leader has restarted, and the assignment that it made before stands. */
  readonly skipAssignment: boolean;
}

/** A request that waits for the other members. */
export interface Waiter<Result> {
  resolve(result: Result): void;
  reject(error: Error): void;
}

export interface ClassicMember {
  /** A static member gets a new id when it restarts. */
  memberId: string;
  readonly instanceId: string | null;
  profile: Profile;
  assignment: Buffer;
  /** The member has not been part of a generation yet. */
  isNew: boolean;
  /** The member has yet to send the JoinGroup or the SyncGroup that the group's state calls for. */
  isAwaited: boolean;
  joining: Waiter<Joined> | undefined;
  syncing: Waiter<Buffer> | undefined;
  /**
   * The session timeout. It is suspended while a request of the member waits, because the member's heartbeats are
   * queued behind that request.
   */
  session: Timer | undefined;
  lastHeartbeatUnixMs: number;
}

export const noBytes: Buffer = Buffer.alloc(0);

export function metadataBytes({ protocols }: Pick<Profile, 'protocols'>): number {
  return protocols.reduce((sum, { name, metadata }) => sum + name.length + metadata.length, 0);
}

export function metadataOf({ protocols }: Profile, protocolName: string): Buffer {
  return protocols.find(({ name }) => name === protocolName)?.metadata ?? noBytes;
}

export function haveSameProtocols({ protocols }: Profile, other: Profile): boolean {
  return (
    protocols.length === other.protocols.length &&
    protocols.every(({ name, metadata }, index) => {
      const theirs = other.protocols[index];
      return name === theirs?.name && metadata.equals(theirs.metadata);
    })
  );
}

export function haveSameTopics({ topics }: Profile, other: Profile): boolean {
  const theirs = new Set(other.topics);
  return topics.length === theirs.size && topics.every((topic) => theirs.has(topic));
}

/**
 * Each member votes for its favourite among the protocols that all support. Returns undefined if they have none in
 * common.
 */
export function selectProtocol(profiles: readonly Profile[]): string | undefined {
  const common = (profiles[0]?.protocols ?? []).filter(({ name }) =>
    profiles.every(({ protocols }) => protocols.some((protocol) => protocol.name === name)),
  );
  const votes = new Map(common.map(({ name }) => [name, 0]));
  for (const { protocols } of profiles) {
    const favourite = protocols.find(({ name }) => votes.has(name));
    if (favourite !== undefined) votes.set(favourite.name, (votes.get(favourite.name) ?? 0) + 1);
  }
  return [...votes].sort(([, left], [, right]) => right - left)[0]?.[0];
}

/** A view would keep its whole request in memory, and a small `Buffer.from` a slab of Node's pool. */
export function ownCopy(bytes: Uint8Array): Buffer {
  return Buffer.from(new Uint8Array(bytes).buffer);
}
