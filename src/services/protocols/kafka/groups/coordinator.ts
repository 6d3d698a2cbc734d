/** Holds the classic groups that have members, on the node that coordinates groups, and authorizes access to them. */
import type { RequestContext } from '../../../../server/api/for-protocols.js';
import { GrpcStatus, isLogboomError } from '../../../../lib/base/errors.js';
import type { Clock } from '../../../../lib/base/ports/clock.js';
import type { Logger } from '../../../../lib/base/ports/logger.js';
import { guestsExpelled } from '../../../groups/external-groups.js';
import type { ExternalGroups, ExternalMember, ExternalMembership } from '../../../groups/external-groups.js';
import { ErrorCode, KafkaRefusal } from '../wire/error-codes.js';
import { ClassicGroup } from './classic-group.js';
import { decodeAssignment, isReserving } from './consumer-protocol.js';
import { Usage, type GroupLimits } from './limits.js';

export interface ClassicCoordinatorParts {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly groups: ExternalGroups;
  readonly limits: GroupLimits;
  /** The returned id must be impossible to guess. */
  readonly newMemberId: (prefix: string) => string;
}

/** This is below the request timeout of clients, which is 30 s or more. */
const callTimeoutMs = 15_000;

export class ClassicCoordinator implements ExternalMembership {
  readonly #parts: ClassicCoordinatorParts;
  readonly #usage: Usage;
  readonly #groups = new Map<string, ClassicGroup>();
  #isClosed = false;

  constructor(parts: ClassicCoordinatorParts) {
    this.#parts = parts;
    this.#usage = new Usage(parts.limits);
  }

  get isActive(): boolean {
    return !this.#isClosed && this.#parts.groups.isCoordinator;
  }

  /** Returns undefined unless the group has Kafka members. Permissions are not checked. */
  find(name: string): ClassicGroup | undefined {
    const group = this.#groups.get(name);
    return group?.state === 'Empty' ? undefined : group;
  }

  /** Returns a context with the deadline for one call of the internal API. */
  bounded(context: RequestContext): RequestContext {
    return { ...context, deadlineUnixMs: this.#parts.clock.wallMs() + callTimeoutMs };
  }

  /**
   * Calls `act` if the caller may read `topics` and the topics of all members, and may use the name of a reserved group. The
   * group may be empty. It must not be changed after `act` has returned, because it may have been dropped by then.
   *
   * @param protocolType that of a joining member. One that is not a consumer reads no topics, and displaces guests.
   * @throws KafkaRefusal notCoordinator; LogboomError as `ExternalGroups.authorize`
   */
  async withGroup<Result>(
    name: string,
    topics: readonly string[],
    context: RequestContext,
    act: (group: ClassicGroup, isGuest: boolean) => Result | Promise<Result>,
    protocolType?: string,
  ): Promise<Result> {
    const takesName = isReserving(protocolType);
    const membersTopics = (): Iterable<string> => (takesName ? [] : (this.#groups.get(name)?.topics ?? []));
    const allowed = new Set([...topics, ...membersTopics()]);
    let isGuest: boolean;
    for (;;) {
      this.requireActive();
      const reserves = takesName || this.#isReserved(name);
      isGuest = await this.#parts.groups.authorize(name, [...allowed], this.bounded(context), reserves);
      // A member with further topics, or of another type, may have joined meanwhile.
      const size = allowed.size;
      for (const topic of membersTopics()) allowed.add(topic);
      if (allowed.size === size && (reserves || !this.#isReserved(name))) break;
    }
    this.requireActive();
    const members = takesName && this.#groups.get(name)?.expelGuests();
    if (members) this.#parts.logger.warn(guestsExpelled, { group: name, members });
    const group = this.#groups.get(name) ?? this.#create(name);
    try {
      return act(group, isGuest);
    } finally {
      if (group.isUnused) this.#groups.delete(name);
    }
  }

  /** All members wait for this call, so it is not cancelled when the member whose token it uses disconnects. */
  async beginGeneration(name: string, { authorization }: RequestContext): Promise<number> {
    try {
      return await this.#parts.groups.beginGeneration(name, this.bounded({ authorization }), this.#isReserved(name));
    } catch (error) {
      // The other members must not fail because of that token. All members join again, and the token's owner is refused
      // then.
      const status = isLogboomError(error) ? error.status : undefined;
      const isDenied = status === GrpcStatus.unauthenticated || status === GrpcStatus.permissionDenied;
      throw isDenied ? new KafkaRefusal(ErrorCode.coordinatorNotAvailable) : error;
    }
  }

  membersOf(name: string): readonly ExternalMember[] {
    return (this.#groups.get(name)?.members ?? []).map(({ memberId, profile, assignment, lastHeartbeatUnixMs }) => ({
      memberId,
      clientId: profile.clientId,
      isConsumer: !isReserving(profile.protocolType),
      topics: profile.topics,
      // The assignment is decoded on demand, because most callers only count the members.
      get shards() {
        return decodeAssignment(assignment, profile.topics);
      },
      lastHeartbeatUnixMs,
    }));
  }

  forgetAll(): void {
    for (const group of this.#groups.values()) group.dissolve(new KafkaRefusal(ErrorCode.notCoordinator));
  }

  /** Fails all waiting and future requests with NOT_COORDINATOR, so that members look for the next coordinator. */
  close(): void {
    this.#isClosed = true;
    this.forgetAll();
  }

  requireActive(): void {
    if (!this.isActive) throw new KafkaRefusal(ErrorCode.notCoordinator);
  }

  #isReserved(name: string): boolean {
    return isReserving(this.#groups.get(name)?.protocolType);
  }

  #create(name: string): ClassicGroup {
    const { clock, limits, newMemberId } = this.#parts;
    const onUnused = (): void => void this.#groups.delete(name);
    const group = new ClassicGroup({ clock, limits, newMemberId, usage: this.#usage, onUnused });
    this.#groups.set(name, group);
    return group;
  }
}
