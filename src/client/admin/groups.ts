/** Management of consumer groups: `client.groups`. */
import { systemStreams } from '../../lib/base/shards.js';
import type { Init } from '../../lib/proto/codec.js';
import type * as messages from '../../lib/proto/generated/logboom/v1/groups.js';
import { methods } from '../../lib/proto/methods.js';
import { ClientError } from '../common/errors.js';
import type { CallOptions, Connection } from '../routing/connection.js';
import { tableCall, type TableCall } from './table-calls.js';

export interface GroupInfo {
  readonly name: string;
  /** The protocol that the members use, or `none` if there are no members. */
  readonly protocol: 'none' | 'native' | 'kafka';
  readonly memberCount: number;
  readonly topics: readonly string[];
  /** The total lag of all shards, or undefined if it was not requested or a shard did not respond. */
  readonly lagRecords: number | undefined;
  /** The greatest lag of any shard. */
  readonly lagMs: number | undefined;
}

export type GroupCheckpoint = messages.GroupCheckpoint;
export type GroupMember = messages.GroupMember;
export type GroupShard = messages.GroupShard;
export type RetentionHold = messages.RetentionHold;
export type CheckpointReset = messages.CheckpointReset;

/** Client ids and the metadata of checkpoints are as consumers sent them: escape them before they are shown. */
export interface GroupDescription extends GroupInfo {
  readonly members: readonly GroupMember[];
  /** The shards are sorted by topic and index. */
  readonly shards: readonly GroupShard[];
  readonly holds: readonly RetentionHold[];
}

export interface ListGroupsOptions extends CallOptions {
  /** Lists only groups with a checkpoint or a member on this topic. */
  readonly topic?: string | undefined;
  /** Includes the lag, which requires asking every shard for its end. */
  readonly withLag?: boolean | undefined;
}

export interface ResetGroupOptions extends CallOptions {
  /** An end of each shard, a seq, or the first record appended at or after a time. */
  readonly to: 'oldest' | 'newest' | { readonly seq: number } | { readonly timeMs: number };
  /** The default is all of the group's topics. */
  readonly topic?: string | undefined;
  /** The default is all shards. */
  readonly shards?: readonly number[] | undefined;
  readonly dryRun?: boolean | undefined;
}

export const groupStarts = { oldest: 0, newest: 1 } as const;

const protocols = ['none', 'native', 'kafka'] as const;

export class Groups {
  readonly #call: TableCall;

  constructor(connection: Connection) {
    this.#call = coordinatorCall(connection);
  }

  /** Yields all groups, sorted by name. */
  async *list(options: ListGroupsOptions = {}): AsyncIterableIterator<GroupInfo> {
    const { topic, withLag } = options;
    let pageToken = '';
    do {
      const page = await this.#call(methods.ListGroups, { topic, withLag, pageToken }, options);
      yield* page.groups.map(infoOf);
      pageToken = page.nextPageToken;
    } while (pageToken !== '');
  }

  /** Returns the group's members, checkpoints and lag. @throws LogboomError GROUP_NOT_FOUND */
  async describe(group: string, options: CallOptions = {}): Promise<GroupDescription> {
    const response = await this.#call(methods.DescribeGroup, { group }, options);
    const { members, shards, holds } = response;
    return { ...infoOf(response.group), members, shards, holds };
  }

  /** Returns the checkpoints, sorted by topic and shard. A group that does not exist has none. */
  async checkpoints(
    group: string,
    options: CallOptions & { readonly topics?: readonly string[] | undefined } = {},
  ): Promise<readonly GroupCheckpoint[]> {
    const request = { group, topics: options.topics };
    return (await this.#call(methods.GetCheckpoints, request, options)).checkpoints;
  }

  /** Moves checkpoints in either direction, and creates the group if it is missing. Native members go on from there. */
  async reset(group: string, options: ResetGroupOptions): Promise<readonly CheckpointReset[]> {
    const { to, topic, shards, dryRun = false } = options;
    const request = { group, topic, shards, dryRun, ...targetOf(to) };
    // A second reset would undo the progress that members made after the first, and report different old positions.
    return (await this.#call(methods.ResetGroup, request, options, dryRun)).resets;
  }

  /**
   * Protects the group's unprocessed records from retention, up to `bytes` per shard; 0 removes the hold. Returns all
   * of the group's holds.
   */
  async hold(group: string, hold: RetentionHold, options: CallOptions = {}): Promise<readonly RetentionHold[]> {
    return (await this.#call(methods.UpdateGroup, { group, hold }, options)).holds;
  }

  /**
   * Deletes the group with its checkpoints and holds. The call is refused while the group has members. @throws
   * LogboomError GROUP_NOT_FOUND
   */
  async delete(group: string, options: CallOptions = {}): Promise<void> {
    await this.#call(methods.DeleteGroup, { group }, options, false);
  }
}

export const coordinatorCall = (connection: Connection): TableCall =>
  tableCall(connection, systemStreams.groups, 'consumer groups');

function targetOf(to: ResetGroupOptions['to']): Init<messages.ResetGroupRequest> {
  if (to === 'oldest' || to === 'newest') return { end: groupStarts[to] };
  return 'seq' in to ? { seq: to.seq } : { timeUnixMs: Math.trunc(to.timeMs) };
}

function infoOf(group: messages.GroupSummary | undefined): GroupInfo {
  if (!group) throw new ClientError('PROTOCOL', 'an answer without the group');
  const { name, protocol, memberCount, topics, lagRecords, lagMs } = group;
  return { name, protocol: protocols[protocol] ?? 'none', memberCount, topics, lagRecords, lagMs };
}
