/** Formats exports as text. Locations, filters and a store's error messages are written by others, and so are escaped. */
import type { ExportDescription, ExportGap, ExportInfo, ExportShard } from '../../client/index.js';
import {
  escapeControls,
  formatBytes,
  formatCount,
  formatDuration,
  formatFields,
  formatTable,
  formatTime,
  plural,
} from '../common/format.js';
import { behindText, lagText } from './group-view.js';

export function exportTable(exports: readonly ExportInfo[], columns: number | undefined): string {
  const hasLoss = exports.some(({ lostRecords }) => lostRecords > 0);
  const rows = exports.map((each) => [
    each.name,
    each.topic,
    each.state,
    each.lagRecords === undefined ? '-' : formatCount(each.lagRecords),
    behindText(each),
    ...(hasLoss ? [formatCount(each.lostRecords)] : []),
    each.format,
    escapeControls(each.location),
  ]);
  const header = ['NAME', 'TOPIC', 'STATE', 'LAG', 'BEHIND', ...(hasLoss ? ['LOST'] : []), 'FORMAT', 'LOCATION'];
  const errors = exports.map(({ name, error }) => error && `${name}: ${escapeControls(error)}\n`).join('');
  return formatTable(header, rows, columns) + (errors && `\n${errors}`);
}

export function exportDescription(found: ExportDescription, columns: number | undefined): string {
  const { format, compression, holdBytes = 0, shards } = found;
  const style = [format, compression === 'none' ? 'not compressed' : compression, found.rawCsv ? 'raw cells' : []];
  const fields = {
    name: found.name,
    topic: found.topic,
    state: found.state,
    location: found.location,
    format: style.flat().join(', '),
    filter: found.filter,
    columns: found.columns.join(', '),
    'a file': `${formatBytes(found.fileBytes)} or ${formatDuration(found.fileAgeMs)}, in folders by ${found.partitionBy}`,
    hold: holdBytes === 0 ? 'none' : `${formatBytes(holdBytes)} of each shard`,
    written: `${plural(found.objects, 'file')}, ${formatBytes(found.objectBytes)}`,
    lag: lagText(found),
  };
  const shown = Object.entries(fields).flatMap(([field, value]) => (value ? [[field, escapeControls(value)]] : []));
  const parts = [
    formatFields(shown).map((line) => `${line}\n`),
    shards.length === 0 ? [] : [shardTable(shards, columns)],
    shards.flatMap(({ shard, error, gaps, undone }) =>
      [
        ...gaps.map(gapText),
        ...undone.map((range) => undoneText(shard, range)),
        ...(error === '' ? [] : [escapeControls(error)]),
      ].map((text) => `shard ${shard}: ${text}\n`),
    ),
  ];
  return parts
    .map((lines) => lines.join(''))
    .filter((part) => part !== '')
    .join('\n')
    .trimEnd();
}

function gapText({ firstSeq, endSeq, timeUnixMs }: ExportGap): string {
  const what =
    endSeq === undefined
      ? `the topic was deleted, with any records from seq ${firstSeq} on; earlier ones that are sent again are in the export twice`
      : `records ${firstSeq} to ${endSeq - 1} were deleted before they were exported`;
  return `${what} (noticed ${formatTime(timeUnixMs)})`;
}

function undoneText(shard: number, { streamEpoch, firstSeq, endSeq }: ExportShard['undone'][number]): string {
  const files = `${String(shard).padStart(3, '0')}-${streamEpoch.toString(16).padStart(14, '0')}-*`;
  return (
    `a restore undid records ${firstSeq} to ${endSeq - 1}, which stay in the files ${files}. Those that were sent again are in ` +
    `the export twice: leave out the rows of these files from seq ${firstSeq} on, as the archive does`
  );
}

function shardTable(shards: readonly ExportShard[], columns: number | undefined): string {
  const hasLoss = shards.some(({ lostRecords }) => lostRecords > 0);
  const rows = shards.map((shard) => {
    const known = (text: string): string => (shard.streamEpoch === 0 ? '-' : text);
    return [
      shard.shard,
      formatCount(shard.nextSeq),
      known(formatCount(shard.endSeq)),
      known(formatCount(shard.lagRecords)),
      known(behindText(shard)),
      formatCount(shard.objects),
      formatBytes(shard.objectBytes),
      ...(hasLoss ? [formatCount(shard.lostRecords)] : []),
    ];
  });
  const header = ['SHARD', 'NEXT', 'END', 'LAG', 'BEHIND', 'FILES', 'SIZE', ...(hasLoss ? ['LOST'] : [])];
  return formatTable(header, rows, columns);
}
