/** `logboom stream delete-records` deletes the oldest records of a stream, up to a position. */
import type { Command } from 'commander';
import { LogboomError } from '../../../lib/base/errors.js';
import { shardName, topicOfStream } from '../../../lib/base/shards.js';
import { yesOption, type AskOptions } from '../../common/ask.js';
import { countArgument, toJsonLine, type CommonOptions } from '../../common/context.js';
import { formatCount, plural } from '../../common/format.js';
import type { CommandIo } from '../../common/io.js';
import { NameArgument } from '../../common/name-arguments.js';
import { needsOneShard } from '../../common/read-source.js';
import { withAction, type Action } from '../../common/action.js';
import { recordsIn } from '../deletion/forecast.js';
import { prepareDeletion } from '../deletion/prepare-deletion.js';

interface DeleteRecordsOptions extends CommonOptions, AskOptions {
  readonly beforeSeq: number;
  readonly shard?: number;
}

const deleteRecordsHelp = `
The records go even if a group holds them. A batch is never split, so some may
stay. The command asks in a terminal, and takes a snapshot for
\`logboom topic recover\` if it can.

Examples:
  logboom stream delete-records web --before-seq 5000
`;

export function addDeleteRecords(stream: Command, io: CommandIo): void {
  const command = stream
    .command('delete-records')
    .description('delete the records before a position')
    .addArgument(new NameArgument('<name>', 'name of the stream', 'stream'))
    .requiredOption('--before-seq <seq>', 'position of the first record to keep', countArgument)
    .option('--shard <n>', 'the shard, if the topic has several', countArgument)
    .addOption(yesOption());
  withAction(command, io, deleteRecordsHelp, deleteRecords);
}

const deleteRecords: Action<DeleteRecordsOptions, [string]> = async (client, context, [given], options) => {
  const { signal } = context;
  const { beforeSeq, shard } = options;
  const name = shard === undefined ? given : shardName(topicOfStream(given), shard);
  const info = await client.streams.get(name, { signal });
  if (shard === undefined && info.shardCount > 1) throw needsOneShard(`position ${beforeSeq}`, name, info.shardCount);
  // The server would accept the position if records arrived meanwhile, and delete what nobody has confirmed.
  if (beforeSeq > info.nextSeq)
    throw new LogboomError('SEQ_BEYOND_END', `${name} ends at ${info.nextSeq}, and has no position ${beforeSeq}`);
  const deletes = beforeSeq > info.firstSeq && !info.protected;
  const question = `Delete up to ${formatCount(beforeSeq - info.firstSeq)} of ${plural(recordsIn([info]), 'record')} of ${name}?`;
  if (deletes && info.keepAll)
    context.note(`${name} keeps every record, so those before ${beforeSeq} may hold the present value of a key`);
  const notes = deletes ? await prepareDeletion(client, context, options, { question, shards: [info] }) : [];
  const { firstSeq, nextSeq } = await client.streams.deleteBefore(name, beforeSeq, {
    signal,
    expectedEpoch: info.epoch,
  });
  const deleted = firstSeq - info.firstSeq;
  const text = `deleted ${plural(deleted, 'record')} of ${name}, which now begins at seq ${firstSeq}\n`;
  await context.output.write(context.format === 'json' ? toJsonLine({ name, deleted, firstSeq, nextSeq }) : text);
  if (firstSeq < beforeSeq) context.note(`the records from seq ${firstSeq} on stay, because a batch is never split`);
  for (const note of notes) context.note(note);
};
