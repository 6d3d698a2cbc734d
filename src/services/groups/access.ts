/**
 * A group has no permissions of its own: those on its topics decide. A reserved group, such as that of Kafka Connect's workers,
 * takes `admin` on its name. See docs/operate/security.md.
 */
import type { Caller } from '../../server/auth/authenticator.js';
import type { StreamPermission } from '../../server/auth/permissions.js';
import { LogboomError } from '../../lib/base/errors.js';
import { isReserved, type StoredGroup } from './table/group-entries.js';
import { groupInUse } from './table/limits.js';

/** Either permission lets a caller see the positions of groups in a topic. */
export const rightsToSee: readonly StreamPermission[] = ['read', 'admin'];

/** @throws LogboomError PERMISSION_DENIED */
export function requireOnTopics(caller: Caller, topics: Iterable<string>, ...anyOf: readonly StreamPermission[]): void {
  if (!caller.isUnlimited) for (const topic of new Set(topics)) caller.require({ on: 'stream', anyOf }, topic);
}

/**
 * Less than `admin` would not do: a member of Connect's group can become its leader, to which the others forward their secrets.
 *
 * @throws LogboomError PERMISSION_DENIED
 */
export const requireOnName = (caller: Caller, group: string): void => requireOnTopics(caller, [group], 'admin');

/**
 * Any reader can leave checkpoints under any name, so they do not keep it. A hold takes `admin`, and does.
 *
 * @throws LogboomError GROUP_IN_USE
 */
export function requireReservable(group: string, stored: StoredGroup): void {
  if (stored.hold.size > 0 && !isReserved(stored))
    throw groupInUse(group, 'holds retention for its consumers; use another group');
}

/** A guest could not reserve the group's name, and so does not keep it from a member that does. */
export const isGuestOf = (caller: Caller, group: string): boolean => !caller.mayOn(group, ['admin']);

export const guestsExpelled =
  "consumers without admin on their group's name were removed for members that are not consumers; give them another group";

/** Returns the group's topics that the caller may see, or undefined if the whole group is hidden from the caller. */
export function visibleTopics(caller: Caller, topics: readonly string[]): string[] | undefined {
  if (topics.length === 0) return caller.mayOnCluster(['read', 'admin']) ? [] : undefined;
  const visible = topics.filter((topic) => caller.mayOn(topic, rightsToSee));
  return visible.length === 0 ? undefined : visible;
}

/** Checks the topics of a group that the request has not named. @throws LogboomError PERMISSION_DENIED */
export function requireToRead(caller: Caller, group: string, topics: readonly string[] = []): void {
  if (!topics.every((topic) => caller.mayOn(topic, ['read']))) throw otherTopicsDenied(group, 'read');
}

/** The error does not name the topics, because they are hidden from the caller. */
export function otherTopicsDenied(group: string, right: StreamPermission): LogboomError {
  const message = `group ${JSON.stringify(group)} also has topics on which the token lacks the ${right} permission`;
  return new LogboomError('PERMISSION_DENIED', message, { facts: { right, group } });
}
