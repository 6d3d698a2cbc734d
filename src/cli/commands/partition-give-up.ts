/** `partition give-up`: the way out when no copy of a segment is left. */
import { Option, type Command } from 'commander';
import type { GivenUpSegments } from '../../client/index.js';
import { withAction, type Action } from '../common/action.js';
import { positiveArgument, toJsonLine, type CommonOptions } from '../common/context.js';
import { CommandError } from '../common/failure.js';
import { escapeControls, formatTime, plural } from '../common/format.js';
import type { CommandIo } from '../common/io.js';

interface GiveUpOptions extends CommonOptions {
  readonly segment?: readonly number[];
  readonly yes?: boolean;
  readonly force?: boolean;
}

const help = `
Asks every replica and the repository for the segments that the leader knows to
be missing or damaged. A segment that one of them has, or can rebuild, is
recovered. The others are listed with their records; --yes declares them lost.
The same goes for corrupt batches that are not sealed, which the log, another
replica or a snapshot may still have. Without --yes, it also lists all that was
declared lost before.

Declaring records lost cannot be undone. Readers then get a gap, and snapshots,
trimming and erasure go on. A segment stays if a node or the repository does not
answer, and the exit code is then 1.

Examples:
  logboom partition give-up 3
  logboom partition give-up 3 --yes
  logboom partition give-up 3 --segment 4711 --yes
`;

export function addGiveUp(partition: Command, io: CommandIo): void {
  const segment = new Option('--segment <id>', 'only this segment; can be repeated').argParser(
    (text, earlier: readonly number[] = []) => [...earlier, positiveArgument(text)],
  );
  const command = partition
    .command('give-up')
    .description('recover damaged records, or declare them lost if no copy is left')
    .argument('<id>', 'number of the partition', positiveArgument)
    .addOption(segment)
    .option('-y, --yes', 'declare them lost, and do not only list them')
    .option('--force', 'even if a node or the repository does not answer');
  withAction(command, io, help, giveUp);
}

const giveUp: Action<GiveUpOptions, [number]> = async (client, context, [partition], options) => {
  const dryRun = options.yes !== true;
  const request = { segments: options.segment, dryRun, force: options.force, signal: context.signal };
  const result = await client.cluster.giveUpSegments(partition, request);
  const isJson = context.format === 'json';
  await context.output.write(
    isJson ? toJsonLine({ partition, dryRun, ...result }) : resultText(partition, result, dryRun),
  );
  if (dryRun && result.givenUp.length > 0) context.note('nothing was declared lost: run the command again with --yes');
  if (result.inDoubt.length === 0) return;
  throw new CommandError(
    'SEGMENT_UNAVAILABLE',
    `${plural(result.inDoubt.length, 'segment')} may still have a copy`,
    'Start the nodes that are down, and make the repository reachable. If they are gone for good, give --force.',
  );
};

function resultText(partition: number, result: GivenUpSegments, dryRun: boolean): string {
  const { givenUp, recovered, inDoubt, givenUpBefore } = result;
  const linesOf = (verdict: string, segments: GivenUpSegments['givenUp']): string[] =>
    segments.flatMap(({ id, stream, fromSeq, toSeq, firstAppendUnixMs, lastAppendUnixMs, problem }) => [
      `${verdict}: ${id === 0 ? 'unsealed batches' : `segment ${id}`}, seqs ${fromSeq} to ${toSeq - 1} of ${stream}, ` +
        `appended from ${formatTime(firstAppendUnixMs)} to ${formatTime(lastAppendUnixMs)}`,
      ...(problem === '' ? [] : [`  ${problem}`]),
    ]);
  const lines = [
    ...linesOf('recovered', recovered),
    ...linesOf(dryRun ? 'no copy' : 'declared lost', givenUp),
    ...linesOf('in doubt', inDoubt),
  ];
  if (lines.length === 0)
    lines.push(
      `partition ${partition}: no segment is known to be missing or damaged; \`logboom snapshot create ${partition}\` looks for missing objects`,
    );
  // The result of --yes shows only what that run did.
  const earlier = dryRun ? linesOf('declared lost before', givenUpBefore) : [];
  return `${[...lines, ...earlier].map(escapeControls).join('\n')}\n`;
}
