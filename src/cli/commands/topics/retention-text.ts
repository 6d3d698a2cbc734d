/** Describes a topic's retention in a few words. */
import type { TopicSettings } from '../../../lib/base/topic-settings.js';
import { formatDurationMs } from '../../../lib/base/units.js';
import { formatBytes } from '../../common/format.js';

/** Returns a text such as `7d, 10.0 GiB per shard`. */
export function retentionText({ retentionAgeMs, retentionBytes }: TopicSettings): string {
  const age = retentionAgeMs ? [formatDurationMs(retentionAgeMs)] : [];
  const size = retentionBytes ? [`${formatBytes(retentionBytes)} per shard`] : [];
  return [...age, ...size].join(', ') || 'for ever';
}

/** Says how long a new topic keeps its records, unless its creator has chosen that. */
export function retentionNotes(
  info: TopicSettings & { readonly name: string; readonly created: boolean },
  asked: TopicSettings,
): string[] {
  const { name, created, keepAll, retentionAgeMs, retentionBytes } = info;
  // Somebody who asks for no limit on the size has not yet asked for no limit at all.
  if (!created || keepAll || asked.retentionAgeMs !== undefined || asked.retentionBytes) return [];
  const update = `logboom topic update ${name}`;
  return retentionAgeMs || retentionBytes
    ? [`${name} has the server's default retention of ${retentionText(info)}; \`${update}\` changes it`]
    : [`${name} keeps its records for ever; \`${update} --retention-age 30d\` sets a limit`];
}
