/**
 * Only nodes write to the audit topics, `logboom.alerts` and `logboom.samples`, and no token may delete or shorten them. Earlier
 * releases did not reserve these names, so a topic that a user has under one of them stays the user's.
 */
import type { StreamView } from '../../../core/streams/index.js';
import { LogboomError } from '../../../lib/base/errors.js';
import { fourthFeatureLevel, thirdFeatureLevel } from '../../../lib/base/feature-level.js';
import { alertTopic, auditTopic, ownTopicMark, readAuditTopic, sampleTopic } from '../../../lib/base/shards.js';

const reservedFromLevel: ReadonlyMap<string, number> = new Map([
  [auditTopic, thirdFeatureLevel],
  [alertTopic, thirdFeatureLevel],
  [readAuditTopic, fourthFeatureLevel],
  [sampleTopic, fourthFeatureLevel],
]);

/**
 * @param stream of that name, if there is one
 * @param what such as `deleted`
 * @throws LogboomError PERMISSION_DENIED
 */
export function requireUnreserved(
  name: string,
  stream: StreamView | undefined,
  featureLevel: number,
  what: string,
): void {
  if (featureLevel < (reservedFromLevel.get(name) ?? Infinity)) return;
  if (stream !== undefined && stream.fencingToken !== ownTopicMark) return;
  const message = `Topic ${name} belongs to Logboom itself, and cannot be ${what}, whatever the token.`;
  throw new LogboomError('PERMISSION_DENIED', message, { facts: { stream: name } });
}
