/** Describes a topic's retention in a few words. */
import type { StreamInfo, TopicInfo } from '../../../client/index.js';
import type { TopicSettings } from '../../../lib/base/topic-settings.js';
import { formatDurationMs } from '../../../lib/base/units.js';
import { formatBytes } from '../../common/format.js';

type Info = StreamInfo | TopicInfo;

const sparedBecause: Readonly<Record<string, string>> = {
  protected: 'it is protected',
  'keep-all': 'it keeps all records',
  state: 'a replicated state needs it whole',
  snapshots: 'it has the snapshots of a replicated state',
  internal: 'only Logboom writes it',
  tiered: 'its history moves to the snapshot repository',
};

/** Returns `StreamInfo.diskShare` for a whole topic, to which the share applies if it does to any shard. */
function diskShareOf(info: Info): string | undefined {
  const words = ('shards' in info ? info.shards : [info]).flatMap(({ diskShare }) => diskShare ?? []);
  return words.includes('applies') ? 'applies' : words[0];
}

const isUnderDiskShare = (info: Info): boolean => diskShareOf(info) === 'applies';

export const keepsForEver = (info: Info): boolean =>
  !info.retentionAgeMs && !info.retentionBytes && !isUnderDiskShare(info);

/** Returns a text such as `7d, 10.0 GiB per shard, disk share`. */
export function retentionText(info: Info): string {
  return [...limitTexts(info), ...(isUnderDiskShare(info) ? ['disk share'] : [])].join(', ') || 'for ever';
}

/** Returns the row for `describe`, or none without `retention.diskPercent`. */
export function diskShareRows(info: Info): [string, string][] {
  const word = diskShareOf(info);
  if (word === undefined) return [];
  const applies = 'may delete the oldest records, unless a group or an export holds them';
  return [['disk share', word === 'applies' ? applies : `spares it: ${sparedBecause[word] ?? word}`]];
}

function limitTexts({ retentionAgeMs, retentionBytes }: TopicSettings): string[] {
  const age = retentionAgeMs ? [formatDurationMs(retentionAgeMs)] : [];
  const size = retentionBytes ? [`${formatBytes(retentionBytes)} per shard`] : [];
  return [...age, ...size];
}

/** Says how long a new topic keeps its records, unless its creator has chosen that. */
export function retentionNotes(info: Info & { readonly created: boolean }, asked: TopicSettings): string[] {
  const { name, created, keepAll, retentionAgeMs, retentionBytes } = info;
  // Somebody who asks for no limit on the size has not yet asked for no limit at all.
  if (!created || keepAll || asked.retentionAgeMs !== undefined || asked.retentionBytes) return [];
  const update = `logboom topic update ${name}`;
  if (retentionAgeMs || retentionBytes)
    return [`${name} has the server's default retention of ${limitTexts(info).join(', ')}; \`${update}\` changes it`];
  const howLong = keepsForEver(info) ? 'for ever' : 'until the disk share is full';
  return [`${name} keeps its records ${howLong}; \`${update} --retention-age 30d\` sets a limit`];
}
