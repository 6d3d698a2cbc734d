/**
 * The state machine of one classic group. It does no I/O.
 *
 *     Empty --join--> PreparingRebalance --all have joined, and a generation is stored--> CompletingRebalance
 *                            ^                                                              |  the leader syncs
 *                            +------- a member joins, changes, leaves or times out <---- Stable
 *
 * A member can also start a rebalance in CompletingRebalance, and the last one to go leaves the group Empty. Refused
 * requests throw a KafkaRefusal.
 */
import { assert } from '../../../../lib/base/assert.js';
import type { Clock, Timer } from '../../../../lib/base/ports/clock.js';
import { ErrorCode, KafkaRefusal } from '../wire/error-codes.js';
import type { GroupLimits, Usage } from './limits.js';
import {
  haveSameProtocols,
  haveSameTopics,
  metadataBytes,
  metadataOf,
  noBytes,
  ownCopy,
  selectProtocol,
} from './member.js';
import type { Identity, Joined, ClassicMember, Profile, Waiter } from './member.js';

export type GroupState = 'Empty' | 'PreparingRebalance' | 'CompletingRebalance' | 'Stable';

export interface ClassicGroupParts {
  readonly clock: Clock;
  readonly limits: GroupLimits;
  readonly usage: Usage;
  readonly newMemberId: (prefix: string) => string;
  /** Reports that the group has no members and no pending work, so that it can be dropped. */
  readonly onUnused: () => void;
}

export interface Join extends Identity {
  readonly profile: Profile;
  /**
   * Stores a generation above all earlier ones, with this member's permissions. If it fails, all waiting joins get its
   * error.
   */
  readonly beginGeneration: () => Promise<number>;
}

export interface GenerationIdentity extends Identity {
  readonly generation: number;
}

export interface Sync extends GenerationIdentity {
  /** The assignment of each member id. Only the assignments that the leader sends are used. */
  readonly assignments: ReadonlyMap<string, Buffer>;
}

export class ClassicGroup {
  readonly #parts: ClassicGroupParts;
  #state: GroupState = 'Empty';
  #generation = 0;
  #protocolName = '';
  #leader: ClassicMember | undefined;
  readonly #members = new Map<string, ClassicMember>();
  /** The number of members that subscribe to each topic. */
  readonly #topics = new Map<string, number>();
  /** Member ids that were handed out and are not used yet. */
  readonly #promisedIds = new Map<string, { readonly isGuest: boolean; readonly expiry: Timer }>();
  /** The rebalance timeout, which ends the wait for members that have not joined or synced. */
  #deadline: Timer | undefined;
  #firstJoinDelay: Timer | undefined;
  /** The callback of the latest join. */
  #beginGeneration: Join['beginGeneration'] | undefined;
  /**
   * One generation is stored at a time. It is stale if the group has been empty meanwhile, because other clients may
   * have used the group.
   */
  #storing: { isStale: boolean } | undefined;

  constructor(parts: ClassicGroupParts) {
    this.#parts = parts;
  }

  get state(): GroupState {
    return this.#state;
  }

  /** The type of the members' protocols, or undefined if there are no members. */
  get protocolType(): string | undefined {
    return this.#members.values().next().value?.profile.protocolType;
  }

  /** The protocol of the latest generation. */
  get protocolName(): string {
    return this.#protocolName;
  }

  get members(): readonly Readonly<ClassicMember>[] {
    return [...this.#members.values()];
  }

  /** The topics to which any member subscribes. */
  get topics(): Iterable<string> {
    return this.#topics.keys();
  }

  get isUnused(): boolean {
    return this.#members.size === 0 && this.#promisedIds.size === 0 && this.#storing === undefined;
  }

  /**
   * Returns a member id for the client to join with. A client that repeats its join then replaces its member, and does
   * not add another.
   */
  promiseMemberId(profile: Profile): string {
    this.#requireFit(profile, undefined);
    this.#reserveMember(0);
    const memberId = this.#parts.newMemberId(profile.clientId);
    const expiry = this.#parts.clock.setTimer(profile.sessionTimeoutMs, () => this.#withdrawId(memberId));
    this.#promisedIds.set(memberId, { isGuest: profile.isGuest === true, expiry });
    return memberId;
  }

  /** @param closed aborts when the member's connection closes */
  async join(join: Join, closed: AbortSignal): Promise<Joined> {
    const { memberId, instanceId, profile } = join;
    const isPromised = instanceId === null && this.#promisedIds.has(memberId);
    const known = memberId === '' || isPromised ? this.#staticMember(instanceId) : this.#identify(join);
    this.#requireFit(profile, known);
    const member = known ?? this.#add(join);
    const previous = member.profile;
    this.#parts.usage.add(0, metadataBytes(profile) - metadataBytes(previous));
    member.profile = profile;
    if (known !== undefined) this.#countTopics(previous, -1);
    this.#countTopics(profile, 1);
    this.#beginGeneration = join.beginGeneration;

    if (known !== undefined && memberId === '') {
      this.#replaceStaticMember(member);
      const isUnchanged = haveSameTopics(profile, previous) && this.#selectProtocol() === this.#protocolName;
      // In CompletingRebalance the leader assigns to the old member id, so that needs a rebalance.
      if (this.#state === 'Stable' && isUnchanged) return this.#respondAtOnce(member);
    } else if (known !== undefined && haveSameProtocols(profile, previous)) {
      // An unchanged join means that the member missed the response. The exception is the leader of a stable group,
      // which joins to assign again, as when a topic has grown.
      const isRepeat = this.#state === 'CompletingRebalance' || (this.#state === 'Stable' && member !== this.#leader);
      if (isRepeat) return this.#respondAtOnce(member);
    }

    this.#prepareRebalance();
    member.isAwaited = false;
    member.joining?.reject(new KafkaRefusal(ErrorCode.rebalanceInProgress));
    const joined = this.#wait<Joined>(member, closed, (waiter) => (member.joining = waiter));
    this.#storeGenerationIfAllJoined();
    return await joined;
  }

  /** Resolves with the member's assignment. */
  async sync(sync: Sync, closed: AbortSignal): Promise<Buffer> {
    const member = this.#identifyInGeneration(sync);
    if (this.#state === 'PreparingRebalance') throw new KafkaRefusal(ErrorCode.rebalanceInProgress);
    if (this.#state === 'CompletingRebalance' && member === this.#leader) this.#assign(sync.assignments);
    member.isAwaited = false;
    if (this.#state === 'Stable') return member.assignment;
    member.syncing?.reject(new KafkaRefusal(ErrorCode.rebalanceInProgress));
    return await this.#wait<Buffer>(member, closed, (waiter) => (member.syncing = waiter));
  }

  heartbeat(identity: GenerationIdentity): void {
    this.#identifyInGeneration(identity);
    if (this.#state === 'PreparingRebalance') throw new KafkaRefusal(ErrorCode.rebalanceInProgress);
  }

  /** Members commit while a rebalance is prepared, before they give up their shards. From then until Stable, no owner is known. */
  admitCommit(identity: GenerationIdentity): void {
    this.#identifyInGeneration(identity);
    if (this.#state === 'CompletingRebalance' || this.#storing !== undefined) {
      throw new KafkaRefusal(ErrorCode.rebalanceInProgress);
    }
  }

  /** An operator removes a static member by its instance id alone. */
  leave(identity: Identity): void {
    if (this.#promisedIds.has(identity.memberId)) return this.#withdrawId(identity.memberId);
    const member = identity.memberId === '' ? this.#staticMember(identity.instanceId) : this.#identify(identity);
    if (member === undefined) throw new KafkaRefusal(ErrorCode.unknownMemberId);
    this.#expel([member]);
  }

  /** Removes the members if all of them are guests, and returns their number. The ids that guests were promised go in any case. */
  expelGuests(): number {
    for (const [memberId, { isGuest }] of this.#promisedIds) if (isGuest) this.#withdrawId(memberId);
    const { members } = this;
    if (members.length === 0 || !members.every(({ profile }) => profile.isGuest)) return 0;
    this.#expel(members);
    return members.length;
  }

  /** Forgets all members, and fails their waiting requests with `error`. */
  dissolve(error: KafkaRefusal): void {
    for (const member of this.#members.values()) this.#remove(member, error);
    for (const memberId of this.#promisedIds.keys()) this.#withdrawId(memberId);
    this.#becomeEmpty();
  }

  #staticMember(instanceId: string | null): ClassicMember | undefined {
    return instanceId === null ? undefined : this.members.find((member) => member.instanceId === instanceId);
  }

  #identify({ memberId, instanceId }: Identity): ClassicMember {
    const member = this.#members.get(memberId);
    if (member !== undefined && (instanceId === null || instanceId === member.instanceId)) return member;
    throw new KafkaRefusal(
      this.#staticMember(instanceId) === undefined ? ErrorCode.unknownMemberId : ErrorCode.fencedInstanceId,
    );
  }

  /** Any request in the present generation renews the session. */
  #identifyInGeneration(identity: GenerationIdentity): ClassicMember {
    const member = this.#identify(identity);
    if (member.isNew || identity.generation !== this.#generation) throw new KafkaRefusal(ErrorCode.illegalGeneration);
    this.#renewSession(member);
    return member;
  }

  #selectProtocol(): string | undefined {
    return selectProtocol(this.members.map(({ profile }) => profile));
  }

  #requireFit(profile: Profile, replaced: ClassicMember | undefined): void {
    const others = this.members.filter((member) => member !== replaced).map((member) => member.profile);
    const isOtherType = (this.protocolType ?? profile.protocolType) !== profile.protocolType;
    if (isOtherType || selectProtocol([profile, ...others]) === undefined)
      throw new KafkaRefusal(ErrorCode.inconsistentGroupProtocol);
    const added = profile.topics.filter((topic) => !this.#topics.has(topic));
    if (this.#topics.size + added.length > this.#parts.limits.topicsPerGroup)
      throw new KafkaRefusal(ErrorCode.groupMaxSizeReached);
  }

  #countTopics({ topics }: Profile, change: 1 | -1): void {
    for (const topic of topics) {
      const count = (this.#topics.get(topic) ?? 0) + change;
      if (count === 0) this.#topics.delete(topic);
      else this.#topics.set(topic, count);
    }
  }

  #reserveMember(bytes: number): void {
    if (this.#members.size + this.#promisedIds.size >= this.#parts.limits.membersPerGroup) {
      throw new KafkaRefusal(ErrorCode.groupMaxSizeReached);
    }
    this.#parts.usage.add(1, bytes);
  }

  #withdrawId(memberId: string): void {
    this.#promisedIds.get(memberId)?.expiry.cancel();
    if (this.#promisedIds.delete(memberId)) this.#parts.usage.add(-1, 0);
    if (this.isUnused) this.#parts.onUnused();
  }

  #add({ memberId, instanceId, profile }: Join): ClassicMember {
    if (memberId === '') this.#reserveMember(metadataBytes(profile));
    else this.#parts.usage.add(0, metadataBytes(profile));
    this.#promisedIds.get(memberId)?.expiry.cancel();
    this.#promisedIds.delete(memberId);
    const member: ClassicMember = {
      memberId: memberId || this.#parts.newMemberId(instanceId ?? profile.clientId),
      instanceId,
      profile,
      assignment: noBytes,
      isNew: true,
      isAwaited: true,
      joining: undefined,
      syncing: undefined,
      session: undefined,
      lastHeartbeatUnixMs: 0,
    };
    this.#members.set(member.memberId, member);
    return member;
  }

  /** The new id fences the process that had the instance id before. */
  #replaceStaticMember(member: ClassicMember): void {
    this.#refuseWaiting(member, new KafkaRefusal(ErrorCode.fencedInstanceId));
    this.#members.delete(member.memberId);
    member.memberId = this.#parts.newMemberId(member.instanceId ?? '');
    this.#members.set(member.memberId, member);
  }

  #refuseWaiting(member: ClassicMember, error: Error): void {
    member.joining?.reject(error);
    member.syncing?.reject(error);
  }

  #remove(member: ClassicMember, error: Error): void {
    this.#refuseWaiting(member, error);
    member.session?.cancel();
    this.#members.delete(member.memberId);
    this.#countTopics(member.profile, -1);
    this.#parts.usage.add(-1, -metadataBytes(member.profile) - member.assignment.length);
  }

  #expel(members: readonly ClassicMember[]): void {
    for (const member of members) this.#remove(member, new KafkaRefusal(ErrorCode.unknownMemberId));
    if (this.#members.size === 0) return this.#becomeEmpty();
    this.#prepareRebalance();
    this.#storeGenerationIfAllJoined();
  }

  #renewSession(member: ClassicMember): void {
    const { clock } = this.#parts;
    member.lastHeartbeatUnixMs = Math.floor(clock.wallMs());
    member.session?.cancel();
    const isWaiting = member.joining !== undefined || member.syncing !== undefined;
    member.session = isWaiting
      ? undefined
      : clock.setTimer(member.profile.sessionTimeoutMs, () => this.#expel([member]));
  }

  /** A member whose connection closes keeps its place for a session timeout. A new one has nothing to keep, and goes at once. */
  #wait<Result>(
    member: ClassicMember,
    closed: AbortSignal,
    setWaiter: (waiter: Waiter<Result> | undefined) => void,
  ): Promise<Result> {
    return new Promise((resolve, reject) => {
      const set = (waiter: Waiter<Result> | undefined): void => {
        setWaiter(waiter);
        this.#renewSession(member);
        if (waiter === undefined) closed.removeEventListener('abort', onClosed);
      };
      const waiter: Waiter<Result> = {
        resolve: (result) => {
          set(undefined);
          resolve(result);
        },
        reject: (error) => {
          set(undefined);
          reject(error);
        },
      };
      const onClosed = (): void => {
        waiter.reject(new KafkaRefusal(ErrorCode.coordinatorNotAvailable));
        if (member.isNew) this.#expel([member]);
      };
      set(waiter);
      if (closed.aborted) onClosed();
      else closed.addEventListener('abort', onClosed);
    });
  }

  #becomeEmpty(): void {
    this.#state = 'Empty';
    this.#protocolName = '';
    this.#leader = this.#beginGeneration = undefined;
    this.#deadline?.cancel();
    this.#firstJoinDelay?.cancel();
    if (this.#storing !== undefined) this.#storing.isStale = true;
    if (this.isUnused) this.#parts.onUnused();
  }

  #prepareRebalance(): void {
    if (this.#state === 'PreparingRebalance') return;
    if (this.#state === 'Empty') {
      this.#firstJoinDelay = this.#parts.clock.setTimer(this.#parts.limits.firstJoinDelayMs, () => {
        this.#firstJoinDelay = undefined;
        this.#storeGenerationIfAllJoined();
      });
    }
    this.#state = 'PreparingRebalance';
    for (const member of this.#members.values())
      member.syncing?.reject(new KafkaRefusal(ErrorCode.rebalanceInProgress));
    this.#awaitAll();
  }

  #awaitAll(): void {
    for (const member of this.#members.values()) member.isAwaited = true;
    const timeoutMs = Math.max(...this.members.map(({ profile }) => profile.rebalanceTimeoutMs));
    this.#deadline?.cancel();
    this.#deadline = this.#parts.clock.setTimer(timeoutMs, () => this.#giveUpOnAwaited());
  }

  #giveUpOnAwaited(): void {
    const late = [...this.#members.values()].filter(({ isAwaited }) => isAwaited);
    if (late.length === 0) return;
    if (this.#state !== 'PreparingRebalance') return this.#expel(late);
    // A static member that is late keeps its place until its session ends.
    for (const member of late) member.isAwaited = false;
    this.#expel(late.filter(({ instanceId }) => instanceId === null));
  }

  #storeGenerationIfAllJoined(): void {
    if (this.#state !== 'PreparingRebalance' || this.#storing !== undefined || this.#firstJoinDelay !== undefined)
      return;
    if (this.members.some(({ isAwaited }) => isAwaited) || this.#chooseLeader() === undefined) return;
    assert(this.#beginGeneration !== undefined, () => 'a group has members, but none has joined');
    const storing = (this.#storing = { isStale: false });
    const finish = (next: () => void): void => {
      this.#storing = undefined;
      if (!storing.isStale) next();
      else if (this.isUnused) this.#parts.onUnused();
      else this.#storeGenerationIfAllJoined();
    };
    this.#beginGeneration().then(
      (generation) => finish(() => this.#completeJoin(generation)),
      (error: Error) => finish(() => this.#failJoin(error)),
    );
  }

  /** Only a member with a waiting JoinGroup can lead, because the response is how it learns of its role. */
  #chooseLeader(): ClassicMember | undefined {
    return this.#leader?.joining === undefined
      ? this.members.find(({ joining }) => joining !== undefined)
      : this.#leader;
  }

  /**
   * The generation covers the current members, so joins and leaves that happened while it was being stored need no
   * further rebalance.
   */
  #completeJoin(generation: number): void {
    const protocolName = this.#selectProtocol();
    assert(protocolName !== undefined, () => 'the members of a group have no protocol in common');
    this.#leader = this.#chooseLeader();
    // All connections have closed. The next join stores another generation.
    if (this.#leader === undefined) return;
    this.#state = 'CompletingRebalance';
    this.#generation = generation;
    this.#protocolName = protocolName;
    this.#awaitAll();
    for (const member of this.#members.values()) {
      member.isNew = false;
      this.#parts.usage.add(0, -member.assignment.length);
      member.assignment = noBytes;
      member.joining?.resolve(this.#joined(member));
    }
  }

  #failJoin(error: Error): void {
    for (const member of this.#members.values()) {
      if (member.isNew) this.#remove(member, error);
      else this.#refuseWaiting(member, error);
    }
    if (this.#members.size === 0) this.#becomeEmpty();
    else this.#awaitAll();
  }

  #respondAtOnce(member: ClassicMember): Joined {
    this.#renewSession(member);
    return this.#joined(member);
  }

  #joined(member: ClassicMember): Joined {
    const isLeader = member === this.#leader;
    return {
      generation: this.#generation,
      protocolName: this.#protocolName,
      leaderId: this.#leader?.memberId ?? '',
      memberId: member.memberId,
      members: (isLeader ? this.members : []).map(({ memberId, instanceId, profile }) => ({
        memberId,
        instanceId,
        metadata: metadataOf(profile, this.#protocolName),
      })),
      skipAssignment: isLeader && this.#state === 'Stable',
    };
  }

  #assign(assignments: Sync['assignments']): void {
    const sizes = this.members.map(({ memberId }) => assignments.get(memberId)?.length ?? 0);
    if (Math.max(...sizes) > this.#parts.limits.memberBytes) throw new KafkaRefusal(ErrorCode.invalidRequest);
    const bytes = sizes.reduce((sum, size) => sum + size);
    this.#parts.usage.add(0, bytes);
    this.#state = 'Stable';
    for (const member of this.#members.values()) {
      member.assignment = ownCopy(assignments.get(member.memberId) ?? noBytes);
      member.syncing?.resolve(member.assignment);
    }
  }
}
