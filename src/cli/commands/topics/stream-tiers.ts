/** The notes in which `logboom stream` and `logboom topic` explain how local limits affect the history. */
import { formatDurationMs } from '../../../lib/base/units.js';
import { hasAnySetting, isTiered, localLimitNames, type TopicSettings } from '../../../lib/base/topic-settings.js';
import type { LocalLimits, StreamInfo } from '../../../client/index.js';
import { formatBytes } from '../../common/format.js';

type Config = LocalLimits & Pick<StreamInfo, 'name' | 'retentionAgeMs' | 'retentionBytes'>;

export const changesLocalLimits = (change: TopicSettings): boolean => hasAnySetting(change, localLimitNames);

/** Returns notes on a new topic's limits, which may come from a server default that the user has not seen. */
export function creationNotes(info: Config & { readonly created: boolean }): string[] {
  return info.created && isTiered(info) ? [onlyCopyNote(info), ...idleLimitNotes(info)] : [];
}

/** @param shards as they were before the change, because the history begins to return at once */
export function changeNotes(before: Config, shards: readonly StreamInfo[], change: TopicSettings): string[] {
  const { localAgeMs = before.localAgeMs, localBytes = before.localBytes } = change;
  const { retentionAgeMs = before.retentionAgeMs, retentionBytes = before.retentionBytes } = change;
  const after = { name: before.name, localAgeMs, localBytes, retentionAgeMs, retentionBytes };
  const remoteBytes = shards.reduce((sum, shard) => sum + (shard.remoteBytes ?? 0), 0);
  const size = `${formatBytes(remoteBytes)} for each copy of it; see that the disks have the room`;
  if (!isTiered(after)) {
    if (!isTiered(before)) return [];
    if (remoteBytes === 0) return [`all history of ${after.name} stays on the disks; none has left them`];
    return [`the history of ${after.name} returns to the disks in the background: ${size}`];
  }
  const isRaised = (limit: keyof LocalLimits): boolean => (after[limit] || Infinity) > (before[limit] || Infinity);
  const mayReturn = remoteBytes > 0 && localLimitNames.some(isRaised);
  return [
    ...(isTiered(before) ? [] : [onlyCopyNote(after)]),
    ...(mayReturn ? [`history within the new limits returns to the disks in the background: up to ${size}`] : []),
    ...idleLimitNotes(after),
  ];
}

function onlyCopyNote({ name, localAgeMs, localBytes }: Config): string {
  const limits = [localAgeMs ? formatDurationMs(localAgeMs) : [], localBytes ? formatBytes(localBytes) : []].flat();
  return (
    `the snapshot repository becomes the only copy of the history of ${name} beyond ${limits.join(' or ')}; ` +
    'let nothing else delete its objects (docs/operate/tiering.md)'
  );
}

/** Returns notes on local limits that retention makes ineffective. Such a limit is harmless, but probably a mistake. */
function idleLimitNotes({ localAgeMs = 0, localBytes = 0, retentionAgeMs, retentionBytes }: Config): string[] {
  const notes: string[] = [];
  if (retentionAgeMs > 0 && localAgeMs >= retentionAgeMs)
    notes.push(
      `the local age has no effect, because retention deletes records after ${formatDurationMs(retentionAgeMs)}`,
    );
  // Retention counts batches as they were appended, and their segments may be larger or smaller.
  if (retentionBytes > 0 && localBytes >= retentionBytes)
    notes.push(`the local bytes have little or no effect, because retention keeps only ${formatBytes(retentionBytes)}`);
  return notes;
}
