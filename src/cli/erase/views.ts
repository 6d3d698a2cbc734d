import type { Erasure, ErasurePreview, ExportInfo, Hit } from '../../client/index.js';
import { toJsonLine } from '../common/context.js';
import { escapeControls, formatCount, formatTable, formatTime, plural } from '../common/format.js';

const lineLengthMax = 300;
const namedMax = 10;

const timeOf = ({ timeNanos }: Hit): string => formatTime(Number(timeNanos / 1_000_000n));

export function previewText({ records, topics, samples, others, remains = [] }: ErasurePreview): string {
  const lines = samples.map((hit) => {
    const text = hit.text.length > lineLengthMax ? `${hit.text.slice(0, lineLengthMax)}...` : hit.text;
    return `${hit.topic}#${hit.shard}:${hit.seq}: ${timeOf(hit)} ${text}`;
  });
  if (records !== undefined && records > samples.length)
    lines.push(`... and ${formatCount(records - samples.length)} more`);
  const counts = topics
    .filter((count) => count.records !== 0)
    .map((count) => (count.records === undefined ? count.topic : `${count.topic} (${formatCount(count.records)})`));
  const found = records === undefined ? 'the token may not read the matches' : `found ${plural(records, 'record')}`;
  lines.push(counts.length === 0 ? found : `${found} in ${counts.join(', ')}`);
  if (others !== undefined) lines.push(othersText(others));
  return [...lines, ...remains].map((line) => `${escapeControls(line)}\n`).join('');
}

/** The sentence does not repeat the text, which is often a secret. */
export function othersText({ records, isIncomplete }: NonNullable<ErasurePreview['others']>): string {
  if (records === 0)
    return 'Other records may have the text too: the search for them failed or took too long. Check with |= everywhere "TEXT".';
  return (
    `The text is in ${isIncomplete ? 'at least ' : ''}${plural(records, 'other record')}, which this query leaves: ` +
    'in a label, an attribute or the name of one, escaped, among colour codes, or outside its filters. ' +
    'To find or erase every record with the text, write |= everywhere "TEXT".'
  );
}

export function exportsText(exports: readonly Pick<ExportInfo, 'name' | 'topic'>[]): string {
  const names = exports.slice(0, namedMax).map(({ name, topic }) => `${name} (topic ${topic})`);
  if (exports.length > names.length) names.push('and more in `logboom export list`');
  return (
    `An erasure neither searches nor changes exported files, which also keep expired and deleted records. The exports are: ${escapeControls(names.join(', '))}. ` +
    `Search each with: logboom sql "SELECT count(*) FROM archive.NAME WHERE contains(line || attributes, 'TEXT')"`
  );
}

function someTopics(topics: readonly string[]): string {
  const names = topics.slice(0, namedMax);
  if (topics.length > names.length) names.push('and more in `logboom topic list`');
  return escapeControls(names.join(', '));
}

/** Only the server's `remains` says which snapshots stay. */
export function statesText(snapshots: readonly string[]): string {
  return (
    'An erasure cannot search compressed snapshots of a replicated state. Below feature level 6, it destroys those that it matches. ' +
    `Snapshots are in: ${someTopics(snapshots)}. See "Erasing a person" in docs/read/state.md.`
  );
}

export function compactedText(topics: readonly string[]): string {
  return (
    `There are matches in ${someTopics(topics)}, which may be compacted. If a match is the newest record of its key, the one before it counts again. ` +
    'Erase all records of that key, or write its value or a tombstone again.'
  );
}

export function inStatesText(topics: readonly string[]): string {
  return (
    `There are matches in ${someTopics(topics)}, which a replicated state needs. The state cannot start if an erasure takes its snapshot, ` +
    'or a record that no snapshot covers. Follow "Erasing a person" in docs/read/state.md.'
  );
}

export function leftOutText(snapshots: readonly string[]): string {
  return (
    `A pattern in --topic leaves out the snapshots of a replicated state, so these are not searched, and may have the text: ${someTopics(snapshots)}. ` +
    'Follow "Erasing a person" in docs/read/state.md. Their exact names in --topic erase them too, but that destroys the whole state.'
  );
}

export function previewJson({ records, topics, samples, others, remains }: ErasurePreview): string {
  const shown = samples.map((hit) => ({
    topic: hit.topic,
    shard: hit.shard,
    seq: hit.seq,
    time: timeOf(hit),
    value: hit.text,
  }));
  return toJsonLine({ records, topics, samples: shown, others, remains });
}

export function erasureListText(erasures: readonly Erasure[], columns: number | undefined): string {
  const rows = erasures.map(({ id, state, askedUnixMs, token, records, topics, remains }) => [
    ...[
      id,
      remains.length > 0 ? `${state}, with remains` : state,
      formatTime(askedUnixMs),
      token || '-',
      records ?? '-',
    ],
    escapeControls(topics.map(({ topic }) => topic).join(',')) || '-',
  ]);
  const notes = erasures.map(
    (erasure) => (erasure.waitsFor && `${erasure.id}: ${escapeControls(erasure.waitsFor)}\n`) + leftoversText(erasure),
  );
  const table = formatTable(['ID', 'STATE', 'ASKED', 'TOKEN', 'RECORDS', 'TOPICS'], rows, columns);
  return [table, ...notes.filter((note) => note !== '')].join('\n');
}

/** Names the copies that a finished erasure has not removed. */
export function leftoversText({ id, exports, remains }: Erasure): string {
  const lines = exports.flatMap(({ name, location, files, problem }) => [
    `${id}: export ${name} was not changed, and may have the records in ${location}:`,
    ...files.map((file) => `  ${file}`),
    ...(problem === '' ? [] : [`  and perhaps in others: ${problem}`]),
  ]);
  return [...remains.map((sentence) => `${id}: ${sentence}`), ...lines]
    .map((line) => `${escapeControls(line)}\n`)
    .join('');
}
