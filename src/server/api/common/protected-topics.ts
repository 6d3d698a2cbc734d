/** From feature level 3 on, only nodes write to `logboom.audit` and `logboom.alerts`, and no token may delete or shorten them. */
import type { StreamView } from '../../../core/streams/index.js';
import { LogboomError } from '../../../lib/base/errors.js';
import { thirdFeatureLevel } from '../../../lib/base/feature-level.js';
import { alertTopic, auditTopic, topicOfStream } from '../../../lib/base/shards.js';

/** The fencing token of an audit topic that a node has created. One that a user had under that name stays in the lists. */
export const ownAuditMark = '@audit';

/** It comes into being by itself, so it is in no list and no count: programs that go through all topics must not meet it. */
export const isUnlisted = (stream: StreamView | undefined): boolean =>
  stream?.name === auditTopic && stream.fencingToken === ownAuditMark;

/** @param what such as `deleted` @throws LogboomError PERMISSION_DENIED */
export function requireUnprotected(stream: string, featureLevel: number, what: string): void {
  const topic = topicOfStream(stream);
  if ((topic !== auditTopic && topic !== alertTopic) || featureLevel < thirdFeatureLevel) return;
  const message = `Topic ${topic} belongs to Logboom itself, and cannot be ${what}, whatever the token.`;
  throw new LogboomError('PERMISSION_DENIED', message, { facts: { stream: topic } });
}
