/** Formats consumer groups as text. Their names, and those of members, are chosen by consumers, and so are escaped. */
import type { CheckpointReset, GroupDescription, GroupInfo, GroupShard } from '../../client/index.js';
import {
  escapeControls,
  formatBytes,
  formatCount,
  formatDuration,
  formatFields,
  formatTable,
  plural,
} from '../common/format.js';

const countText = (count: number | undefined): string => (count === undefined ? '-' : formatCount(count));

/** An export is a consumer group too, so its view shows its lag in the same way. */
type Lag = Partial<Pick<GroupInfo, 'lagRecords' | 'lagMs'>>;

export const behindText = ({ lagRecords, lagMs }: Lag): string =>
  lagMs === undefined || lagRecords === 0 ? '-' : formatDuration(lagMs);

export function groupTable(groups: readonly GroupInfo[], columns: number | undefined): string {
  const rows = groups.map((group) => [
    escapeControls(group.name),
    group.protocol === 'none' ? '-' : group.protocol,
    group.memberCount,
    countText(group.lagRecords),
    behindText(group),
    group.topics.length > 2 ? `${group.topics[0]} and ${group.topics.length - 1} more` : group.topics.join(','),
  ]);
  return formatTable(['NAME', 'PROTOCOL', 'MEMBERS', 'LAG', 'BEHIND', 'TOPICS'], rows, columns);
}

export function groupDescription(group: GroupDescription, nowMs: number, columns: number | undefined): string {
  const { name, protocol, memberCount, members, shards, holds } = group;
  const fields = [
    ['name', escapeControls(name)],
    ['members', protocol === 'none' ? 'none' : `${memberCount} (${protocol})`],
    ['lag', lagText(group)],
    ...holds.map(({ topic, bytes }) => ['hold', `${formatBytes(bytes)} of each shard of ${topic}`]),
  ];
  // Ids are too long for the table of shards, which names a member by its row here.
  const numbers = new Map(members.map(({ memberId }, index) => [memberId, index + 1]));
  const memberRows = members.map(({ memberId, clientId, lastHeartbeatUnixMs }, index) => [
    index + 1,
    escapeControls(clientId) || '-',
    shards.filter((shard) => shard.memberId === memberId).length,
    lastHeartbeatUnixMs === 0 ? '-' : `${formatDuration(Math.max(0, nowMs - lastHeartbeatUnixMs))} ago`,
    escapeControls(memberId),
  ]);
  const parts = [
    `${formatFields(fields).join('\n')}\n`,
    members.length === 0 ? '' : formatTable(['MEMBER', 'CLIENT', 'SHARDS', 'HEARD', 'ID'], memberRows, columns),
    shards.length === 0 ? '' : shardTable(shards, numbers, columns),
    shards.map(({ topic, shard, error }) => error && `${topic} shard ${shard}: ${escapeControls(error)}\n`).join(''),
  ];
  return parts
    .filter((part) => part !== '')
    .join('\n')
    .trimEnd();
}

export function lagText(group: Lag): string {
  if (group.lagRecords === undefined) return 'unknown: a shard does not answer';
  return group.lagRecords === 0 ? 'none' : `${plural(group.lagRecords, 'record')}, ${behindText(group)} behind`;
}

function shardTable(
  shards: readonly GroupShard[],
  numbers: ReadonlyMap<string, number>,
  columns: number | undefined,
): string {
  const hasLoss = shards.some(({ lostRecords }) => lostRecords > 0);
  const rows = shards.map((shard) => {
    const known = (text: string): string => (shard.error === '' ? text : '-');
    return [
      shard.topic,
      shard.shard,
      numbers.get(shard.memberId) ?? '-',
      countText(shard.checkpoint?.nextSeq),
      known(formatCount(shard.endSeq)),
      known(formatCount(shard.lagRecords)),
      known(behindText(shard)),
      ...(hasLoss ? [known(formatCount(shard.lostRecords))] : []),
    ];
  });
  const header = ['TOPIC', 'SHARD', 'MEMBER', 'CHECKPOINT', 'END', 'LAG', 'BEHIND', ...(hasLoss ? ['LOST'] : [])];
  return formatTable(header, rows, columns, 2);
}

export function resetTable(resets: readonly CheckpointReset[], columns: number | undefined): string {
  const rows = resets.map(({ topic, shard, oldNextSeq, newNextSeq }) => {
    const moved = newNextSeq - (oldNextSeq ?? newNextSeq);
    const effect = moved === 0 ? '-' : `${moved > 0 ? 'skips' : 'repeats'} ${plural(Math.abs(moved), 'record')}`;
    return [topic, shard, countText(oldNextSeq), formatCount(newNextSeq), effect];
  });
  return formatTable(['TOPIC', 'SHARD', 'FROM', 'TO', 'EFFECT'], rows, columns, 2);
}
