/** Limits of classic groups, whose members are kept in the coordinator's memory. */
import { groupLimits } from '../../../groups/table/limits.js';
import { ErrorCode, KafkaRefusal } from '../wire/error-codes.js';

export const classicGroupLimits = {
  sessionTimeoutMsMin: 1000,
  sessionTimeoutMsMax: 30 * 60_000,
  /** A longer timeout is clamped to this, because some clients send the greatest integer. */
  rebalanceTimeoutMsMax: 24 * 3_600_000,
  /** An empty group waits this long for further members, so that a fleet that starts together needs one generation. */
  firstJoinDelayMs: 300,
  /** Member ids that were handed out and are not used yet count as members. */
  membersPerGroup: 1000,
  /** The limit on the members of all groups. It also limits the groups in memory, because each has a member. */
  members: 10_000,
  protocolsPerMember: 16,
  topicsPerGroup: 1000,
  /** The maximum length of an instance id or a protocol name, in characters. A client id is truncated to it. */
  nameLength: 255,
  /** The limit on the metadata of all protocols of a member, and separately on its assignment. */
  memberBytes: 256 * 1024,
  /** The limit on the metadata and assignments of all groups together. */
  bytes: groupLimits.memberBytes,
};

export type GroupLimits = Readonly<typeof classicGroupLimits>;

/** Counts the members and bytes of all groups of a coordinator. */
export class Usage {
  members = 0;
  bytes = 0;
  readonly #limits: GroupLimits;

  constructor(limits: GroupLimits) {
    this.#limits = limits;
  }

  /**
   * Negative numbers release capacity.
   *
   * @throws KafkaRefusal GROUP_MAX_SIZE_REACHED, in which case nothing has changed
   */
  add(members: number, bytes: number): void {
    if (this.members + members > this.#limits.members || this.bytes + bytes > this.#limits.bytes) {
      throw new KafkaRefusal(ErrorCode.groupMaxSizeReached);
    }
    this.members += members;
    this.bytes += bytes;
  }
}
