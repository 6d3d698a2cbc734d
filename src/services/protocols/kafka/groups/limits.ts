/** Limits of classic groups, whose members are kept in the coordinator's memory. */
import { groupLimits } from '../../../groups/table/limits.js';
import { ErrorCode, KafkaRefusal } from '../wire/error-codes.js';

export interface GroupLimits {
  readonly sessionTimeoutMsMin: number;
  readonly sessionTimeoutMsMax: number;
  /** A longer timeout is clamped to this, because some clients send the greatest integer. */
  readonly rebalanceTimeoutMsMax: number;
  /** An empty group waits this long for further members, so that a fleet that starts together needs one generation. */
  readonly firstJoinDelayMs: number;
  /** Member ids that were handed out and are not used yet count as members. */
  readonly membersPerGroup: number;
  /** The limit on the members of all groups. It also limits the groups in memory, because each has a member. */
  readonly members: number;
  readonly protocolsPerMember: number;
  readonly topicsPerGroup: number;
  /** The maximum length of an instance id or a protocol name, in characters. A client id is truncated to it. */
  readonly nameLength: number;
  /** The limit on the metadata of all protocols of a member, and separately on its assignment. */
  readonly memberBytes: number;
  /** The limit on the metadata and assignments of all groups together. */
  readonly bytes: number;
}

export const classicGroupLimits: GroupLimits = {
  sessionTimeoutMsMin: 1000,
  sessionTimeoutMsMax: 30 * 60_000,
  rebalanceTimeoutMsMax: 24 * 3_600_000,
  firstJoinDelayMs: 300,
  membersPerGroup: 1000,
  members: 10_000,
  protocolsPerMember: 16,
  topicsPerGroup: 1000,
  nameLength: 255,
  memberBytes: 256 * 1024,
  bytes: groupLimits.memberBytes,
};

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
