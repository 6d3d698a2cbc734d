/** Before a command deletes records, it asks in a terminal, takes a snapshot, and works out how to get them back. */
import { topicOfStream } from '../../../lib/base/shards.js';
import { formatDurationMs } from '../../../lib/base/units.js';
import type { LogboomClient, StreamInfo } from '../../../client/index.js';
import { asksBeforeDeleting, confirm, type AskOptions } from '../../common/ask.js';
import type { CommandContext } from '../../common/context.js';
import { CommandError } from '../../common/failure.js';
import { formatTime } from '../../common/format.js';
import { recordsIn } from './forecast.js';
import { findSnapshots, takeSnapshots, timeAfter, type LastSnapshot } from './last-snapshots.js';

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
  if (recordsIn(shards) === 0) {
    if (asks) await confirm(context, question);
    return [];
  }
  const found = await findSnapshots(client, [...new Set(shards.map(({ partition }) => partition))], context.signal);
  const expected = warningOf(found);
  const promise = `A snapshot is taken first, which keeps the records for ${formatDurationMs(recoverableMsOf(found))}.`;
  if (asks) await confirm(context, `${expected ?? promise}\n${question}`);

  // The snapshot follows the answer, so that it has the records that arrive while the person thinks.
  const taken = await takeSnapshots(client, context, found);
  if (context.signal.aborted) throw new CommandError('INTERRUPTED', 'interrupted: nothing was deleted');
  const warning = warningOf(taken);
  if (asks && warning !== undefined && warning !== expected) await confirm(context, `${warning}\nDelete them anyway?`);

  const wayBack = recoveryNotes(taken, [...new Set(shards.map(({ name }) => topicOfStream(name)))]);
  if (warning === undefined) return wayBack;
  if (question === undefined) return [];
  return asks ? wayBack : [warning, ...wayBack];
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
    return 'This server cannot recover a topic: only a restore of the whole cluster brings the records back, and only for some hours.';
  }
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
  return [`The records up to the snapshot can be recovered until ${until}:`, ...commands(timeAfter(known))];
}
