/** Before a command deletes records, it asks in a terminal, takes a snapshot, and works out how to get them back. */
import { topicOfStream } from '../../../lib/base/shards.js';
import { formatDurationMs } from '../../../lib/base/units.js';
import type { LogboomClient, StreamInfo } from '../../../client/index.js';
import { asksBeforeDeleting, confirm, type AskOptions } from '../../common/ask.js';
import type { CommandContext } from '../../common/context.js';
import { CommandError } from '../../common/failure.js';
import { formatTime } from '../../common/format.js';
import { findSnapshots, listWaitMs, takeSnapshots, timeAfter, type LastSnapshot } from './last-snapshots.js';
import { stateWarnings } from './state-warnings.js';

export interface Deletion {
  /** The question says how many records go. Without one, none go yet, and a failed snapshot is not mentioned. */
  readonly question: string | undefined;
  /** The shards that may lose records, or undefined if they could not be described. */
  readonly shards: readonly StreamInfo[] | undefined;
}

const unknownShards = 'No snapshot can be taken, because the shards are unknown. The records may be lost for good.';

/**
 * Returns the notes to print once the change is made.
 *
 * @throws CommandError if the answer is no, or the command is interrupted
 */
export async function prepareDeletion(
  client: LogboomClient,
  context: CommandContext,
  options: AskOptions,
  { question, shards }: Deletion,
): Promise<string[]> {
  const asks = question !== undefined && asksBeforeDeleting(context, options);
  if (shards === undefined) {
    if (asks) await confirm(context, `${unknownShards}\n${question}`);
    return [unknownShards];
  }
  // A shard whose records are all deleted still has seqs and producers that a recovery gives back.
  if (shards.every(({ nextSeq }) => nextSeq === 0)) {
    if (asks) await confirm(context, question);
    return [];
  }
  const [found, removal, states] = await Promise.all([
    findSnapshots(client, [...new Set(shards.map(({ partition }) => partition))], context.signal),
    openErasureWarning(client, context.signal),
    stateWarnings(client, shards, context.signal),
  ]);
  for (const warning of states) context.note(warning);
  const expected = warningOf(found) ?? removal;
  const promise = `A snapshot is taken first, which keeps the records for ${formatDurationMs(recoverableMsOf(found))}.`;
  if (asks) await confirm(context, `${expected ?? promise}\n${question}`);

  // The snapshot follows the answer, so that it has the records that arrive while the person thinks.
  const taken = await takeSnapshots(client, context, found);
  if (context.signal.aborted) throw new CommandError('INTERRUPTED', 'interrupted: nothing was deleted');
  const warning = warningOf(taken) ?? removal;
  if (asks && warning !== undefined && warning !== expected) await confirm(context, `${warning}\nDelete them anyway?`);

  const wayBack = recoveryNotes(taken, [...new Set(shards.map(({ name }) => topicOfStream(name)))]);
  if (warning === undefined) return wayBack;
  if (question === undefined) return [];
  return asks ? wayBack : [warning, ...wayBack];
}

/** A token that may not list erasures gets no warning. */
async function openErasureWarning(client: LogboomClient, signal: AbortSignal): Promise<string | undefined> {
  const erasures = await client.erasures.list({ signal, deadlineMs: listWaitMs }).catch(() => []);
  const open = erasures.find(({ finishedUnixMs }) => finishedUnixMs === 0);
  return open && `Erasure ${open.id} is under way, and may delete the snapshots that have these records.`;
}

const recoverableMsOf = (snapshots: readonly LastSnapshot[]): number =>
  Math.min(...snapshots.map(({ recoverableMs }) => recoverableMs));

const lacksRepository = (snapshots: readonly LastSnapshot[]): boolean =>
  snapshots.every(({ failure }) => failure?.reason === 'REPOSITORY_NOT_CONFIGURED');

const isOlderServer = (snapshots: readonly LastSnapshot[]): boolean =>
  snapshots.some(({ failure, recoverableMs }) => failure === undefined && recoverableMs === 0);

/** Says what cannot be recovered, or returns undefined if everything can. */
function warningOf(snapshots: readonly LastSnapshot[]): string | undefined {
  if (lacksRepository(snapshots)) return 'There is no snapshot repository, so the records cannot be recovered.';
  const failed = snapshots.filter(({ failure }) => failure !== undefined);
  const cause = failed[0]?.failure?.message.replace(/\.$/, '');
  if (cause === undefined) {
    if (!isOlderServer(snapshots)) return undefined;
    return 'Below feature level 5, only a restore of the whole cluster brings the records back, and only for some hours.';
  }
  if (failed.every(({ failure, recoverableMs }) => failure?.reason === 'PERMISSION_DENIED' && recoverableMs === 0))
    return 'This token may neither list nor take snapshots. Records that no automatic snapshot has will be lost for good.';
  const oldestMs = Math.min(...failed.map(({ createdUnixMs }) => createdUnixMs));
  const lost =
    oldestMs > 0
      ? `Records that are newer than the snapshot of ${formatTime(oldestMs)} may be lost for good.`
      : 'No earlier snapshot is known, so all of these records may be lost for good.';
  return `No new snapshot of partition ${failed.map(({ partition }) => partition).join(', ')}: ${cause}.\n${lost}`;
}

function recoveryNotes(snapshots: readonly LastSnapshot[], topics: readonly string[]): string[] {
  if (lacksRepository(snapshots) || isOlderServer(snapshots)) return [];
  const commands = (beforeMs: number): string[] =>
    topics.map((topic) => `  logboom topic recover ${topic} --before ${formatTime(beforeMs)}`);
  const known = snapshots.filter(({ createdUnixMs }) => createdUnixMs > 0);
  if (known.length === 0)
    return ["If a snapshot has some, this recovers them (the time is this machine's):", ...commands(Date.now())];
  const until = formatTime(Date.now() + recoverableMsOf(known));
  // A snapshot that was too slow may still be completed, so the time must not exclude its records.
  const isComplete = snapshots.every(({ failure }) => failure === undefined);
  const beforeMs = Math.max(timeAfter(known), isComplete ? 0 : Date.now());
  return [`The records up to the snapshot can be recovered until ${until}:`, ...commands(beforeMs)];
}
