/**
 * A tenant's rules are in namespaces such as `shop@tenant=web`, and read only its topic. Because the namespace names
 * the tenant, every tool that lists, exports or edits rules keeps them with their tenant.
 */
import { validateTopicName } from '../../../lib/base/stream-name.js';

const mark = '@tenant=';

/** Returns an empty string if there is no tenant. @throws LogboomError STREAM_NAME_INVALID */
export function tenantSuffix(topics: readonly string[]): string {
  for (const topic of topics) validateTopicName(topic, 1);
  return topics.length === 0 ? '' : mark + topics.toSorted().join('|');
}

/** Returns the topics of the namespace's tenant, or undefined if it has no tenant. */
export function tenantOf(namespace: string): string[] | undefined {
  const at = namespace.lastIndexOf(mark);
  return at < 0 ? undefined : namespace.slice(at + mark.length).split('|');
}
