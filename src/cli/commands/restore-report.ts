/** What `snapshot restore` prints. */
import { escapeControls, formatBytes, formatCount, formatTime, plural } from '../common/format.js';
import type { LostRecords, PlannedSnapshot, RestoredPartition, RestoreNotice, RestorePlan } from '../../node/index.js';

export const copyAdvice = 'If the repository is a copy, check that the copy is complete.';

interface RestoreTarget {
  readonly nodeId: number;
  readonly dataDirectory: string;
}

export function planFacts({ partitions: _, ...plan }: RestorePlan, target: RestoreTarget, dryRun: boolean): object {
  return { ...target, ...plan, dryRun };
}

export function planText(
  plan: RestorePlan,
  { nodeId, dataDirectory }: RestoreTarget,
  url: string,
  isResumed: boolean,
): string {
  const { clusterId, sourceClusterId, nodes } = plan;
  const node = nodes.length === 1 ? 'a single node' : `node ${nodeId} of ${nodes.map(({ id }) => id).join(', ')}`;
  const cluster = clusterId === '' ? 'a new cluster' : `cluster ${clusterId}`;
  return `${isResumed ? 'resuming the restore of ' : ''}${cluster} (${node}), from ${plan.survivors ? 'survivors and ' : ''}snapshots of cluster ${sourceClusterId} in ${url}, into the data directory ${dataDirectory}\n`;
}

export function lossText({ partitions, survivors, beforeUnixMs }: RestorePlan): string {
  const times = partitions.flatMap(({ snapshot }) => snapshot?.createdUnixMs ?? []);
  const oldest = formatTime(Math.min(...times));
  const newest = formatTime(Math.max(...times));
  const taken = oldest === newest ? `at ${oldest}` : `from ${oldest} to ${newest}`;
  const lines = [
    survivors === undefined
      ? `Everything written after these snapshots is lost. They were taken ${taken}.`
      : 'Each partition comes from its newest usable source. What was written after the time in its line may be missing.',
  ];
  if (survivors !== undefined || beforeUnixMs !== undefined)
    lines.push('Records that were erased or purged later may be back: repeat those erasures.');
  const empty = partitions.filter(({ snapshot }) => snapshot === undefined).map(({ id }) => id);
  if (empty.length > 0) lines.push(`All streams of partition ${empty.join(', ')} are lost: there is no snapshot.`);
  lines.push('`logboom topic recover` will not reach back before this restore; a restore with --before does.');
  return `${lines.join('\n')}\n`;
}

export function partitionText(
  { id, snapshot, skipped, streams, lost = [], survivorNotes = [] }: RestoredPartition,
  recordsText: (lost: LostRecords) => string,
): string {
  const lines: string[] = [];
  if (snapshot === undefined) lines.push(`partition ${id}: no snapshot, starts empty`);
  else {
    const { lsn, createdUnixMs, bytes, survivor } = snapshot;
    const time = survivor === undefined ? formatTime(createdUnixMs) : lastAppendText(survivor.lastAppendUnixMs);
    const held = streams === undefined ? '' : `, ${plural(streams, 'stream')}`;
    lines.push(`partition ${id}: as of LSN ${formatCount(lsn)}, ${time}${held}, ${formatBytes(bytes)}`);
    if (survivor !== undefined) lines.push(...survivorLines(survivor));
    else if (survivorNotes.length > 0) lines.push('  from the repository');
  }
  for (const { directory, note } of survivorNotes) lines.push(`  ${directory}: ${note}`);
  for (const { lsn, problem } of skipped) lines.push(`  skipped LSN ${formatCount(lsn)}: ${problem}`);
  if (lost.length > 0) lines.push(`  restored without ${plural(lost.length, 'segment')} that the repository has lost:`);
  for (const records of lost) lines.push(`    ${recordsText(records)} (${records.object})`);
  if (lost.some(({ isGivenUp }) => !isGivenUp))
    lines.push(
      '  Reads of these records fail until they are put back or declared lost: see "A damaged segment" in docs/operate/recovery.md',
    );
  return `${lines.join('\n')}\n`;
}

const lastAppendText = (unixMs: number): string => (unixMs === 0 ? 'no appends' : `last append ${formatTime(unixMs)}`);

function survivorLines(survivor: NonNullable<PlannedSnapshot['survivor']>): string[] {
  const { directory, nodeId, hasStore, hasLog, uncommittedEntries } = survivor;
  const used = [...(hasStore ? ['the store'] : []), ...(hasLog ? ['the log'] : [])].join(' and ');
  const lines = [`  from ${used} of node ${nodeId}, in ${directory}`];
  if (uncommittedEntries > 0)
    lines.push(
      '  the end of that log was not known to be committed, so it may have records that were never acknowledged',
    );
  return lines;
}

export function adviceOnSkips({ partitions }: RestorePlan): string[] {
  const skipsFor = (cause: RegExp): boolean =>
    partitions.some(({ skipped }) => skipped.some(({ problem }) => cause.test(problem)));
  const short = partitions.filter(({ survivorMayHaveMore }) => survivorMayHaveMore).map(({ id }) => id);
  const shortAdvice = `WARNING: a survivor may have newer records of partition ${short.join(', ')}, which could not be used. Keep its directory, and read the causes above before you start any node.`;
  return [
    ...(short.length > 0 ? [shortAdvice] : []),
    ...(skipsFor(/of the snapshot repository/) ? [incompleteCopyAdvice] : []),
    ...(skipsFor(/\/segments\//) ? [spareSegmentAdvice] : []),
  ];
}

const incompleteCopyAdvice = `${copyAdvice} A restore from the whole one, into an empty directory, may bring back the skipped snapshots.`;

/** All snapshots since a segment was sealed share it, so one object can cost hours that one file would bring back. */
const spareSegmentAdvice =
  'Newer snapshots were skipped because a segment is missing or cut short. An old node or a backup may have its file, which ' +
  'brings their records back. With --allow-missing, only the records of that segment are lost. Before you start any node, see "If a restore fails" in docs/operate/restore.md.';

const noticesShownMax = 10;

/** Notices that follow each other with the same action share it. */
export function noticesText(notices: readonly RestoreNotice[]): string {
  const kinds = [...new Set(notices.map(({ code }) => code))].map((code) => {
    const all = notices.filter((notice) => notice.code === code);
    const shown = all.slice(0, noticesShownMax);
    const lines = shown.flatMap(({ what, action }, at) =>
      action === shown[at + 1]?.action ? [`  ${what}`] : [`  ${what}`, `    ${action}`],
    );
    const more = all.length - shown.length;
    if (more > 0) lines.push(`  and ${formatCount(more)} more, which --dry-run --output json lists`);
    return `\n${[code, ...lines].map(escapeControls).join('\n')}\n`;
  });
  return `${kinds.join('')}\n`;
}

export function nextSteps(
  { clusterId, nodes }: RestorePlan,
  { nodeId, dataDirectory }: RestoreTarget,
  options: { readonly join?: string },
): string {
  const restored = `is restored in ${dataDirectory}.`;
  const start = 'Start it with the same configuration.';
  if (nodes.length === 1) return `The node ${restored} ${start}`;
  const others = nodes.filter(({ id }) => id !== nodeId).map(({ id }) => id);
  if (options.join !== undefined || others.length === 0) return `Node ${nodeId} ${restored} ${start}`;
  const which = `${others.length === 1 ? 'node' : 'nodes'} ${others.join(', ')}`;
  return `Node ${nodeId} ${restored} Run the restore on ${which} with --join ${clusterId}; then start them all.`;
}
