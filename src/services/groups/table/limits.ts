/** The limits of consumer groups, and the checks of what a request names. docs/read/groups.md lists them. */
import { invalidField, LogboomError } from '../../../lib/base/errors.js';
import { validateTopicName } from '../../../core/streams/index.js';

export const groupLimits = {
  groups: 10_000,
  /** The limit covers all groups together. A group is not refused the shards that its topics gain later. */
  checkpoints: 100_000,
  /** The limit covers all checkpoints together. */
  metadataBytes: 32 * 1024 * 1024,
  /**
   * The number of pairs of a group and a topic that its native members have subscribed to, whether the topic exists or
   * not.
   */
  subscriptions: 100_000,
  /** The limit covers what the members of one of Kafka's protocols keep in the coordinator's memory, in all groups. */
  memberBytes: 64 * 1024 * 1024,
  holds: 1000,
  /** The number of native members in all groups. */
  members: 10_000,
  membersOfGroup: 1000,
  topicsOfGroup: 1000,
} as const;

/** The number of commits in one request. */
export const commitsMax = 10_000;

const limitNames: Readonly<Record<keyof typeof groupLimits, string>> = {
  groups: 'consumer groups',
  checkpoints: 'checkpoints of consumer groups',
  metadataBytes: 'bytes of metadata in checkpoints',
  subscriptions: 'subscriptions of groups to topics',
  memberBytes: "bytes in the subscriptions of Kafka's consumers",
  holds: 'retention holds',
  members: 'members of consumer groups',
  membersOfGroup: 'members of one group',
  topicsOfGroup: 'topics of one group',
};

const nameBytesMax = 255;

/** @throws LogboomError GROUP_LIMIT_REACHED if `added` more would be too many */
export function requireCapacity(limit: keyof typeof groupLimits, used: number, added: number): void {
  const max = groupLimits[limit];
  if (added <= 0 || used + added <= max) return;
  const message =
    `there can be ${max} ${limitNames[limit]}, and this would make ${used + added}; ` +
    '`logboom group list` shows the groups, and `logboom group delete` or groups.expiryMs removes those that are no longer used';
  throw new LogboomError('GROUP_LIMIT_REACHED', message, { facts: { limit, used, max } });
}

const isName = (text: string): boolean => Buffer.byteLength(text) <= nameBytesMax && !/[\p{Cc}\p{Cs}]/u.test(text);

/** Accepts nearly any text, as Kafka does for group ids. @throws LogboomError GROUP_NAME_INVALID */
export function requireGroupName(name: string): void {
  if (name !== '' && isName(name)) return;
  const message = `a group's name has 1 to ${nameBytesMax} bytes of UTF-8, and no control character`;
  throw new LogboomError('GROUP_NAME_INVALID', message, { facts: { bytes: Buffer.byteLength(name) } });
}

/** @throws LogboomError INVALID_ARGUMENT */
export function requireId(field: string, id: string): void {
  if (!isName(id)) throw invalid(field, `has at most ${nameBytesMax} bytes of UTF-8, and no control character`);
}

/** @throws LogboomError STREAM_NAME_INVALID */
export function requireTopicName(topic: string): void {
  validateTopicName(topic, 1);
}

/** @throws LogboomError INVALID_ARGUMENT */
export function requireWithin(field: string, value: number, min: number, max: number): void {
  if (!(value >= min && value <= max)) throw invalid(field, `must be ${min} to ${max}, and is ${value}`);
}

export const invalid = (field: string, problem: string): LogboomError => invalidField(field, `${field} ${problem}`);

export const groupNotFound = (group: string): LogboomError =>
  new LogboomError('GROUP_NOT_FOUND', `there is no group ${JSON.stringify(group)}`, {
    facts: { group },
  });

export const groupInUse = (group: string, problem: string): LogboomError =>
  new LogboomError('GROUP_IN_USE', `group ${JSON.stringify(group)} ${problem}`, { facts: { group } });
