/** Opens the local checkpoints of `append --producer`, and handles failures to write them. */
import type { LogboomClient } from '../../client/index.js';
import { CheckpointFile, noCheckpoints, removeObsolete } from '../../collect/tailer/checkpoints.js';
import type { LocalCheckpoints } from '../../collect/tailer/checkpoints.js';
import { TakenOverError } from '../../collect/tailer/common/events.js';
import { isStreamGone } from '../../collect/tailer/stream-sink.js';
import type { SinkKey } from '../../collect/tailer/stream-sink.js';
import { CommandError } from '../common/failure.js';
import { stateHome } from '../common/home-paths.js';
import type { CommandIo } from '../common/io.js';

export interface StateOptions {
  readonly stateDir: string | undefined;
  readonly env: CommandIo['env'];
  readonly onNotice: (message: string) => void;
  readonly signal: AbortSignal;
}

/** @throws CommandError STATE_DIRECTORY_UNUSABLE if a directory was given, as do the methods of the result */
export async function openCheckpoints(
  client: LogboomClient,
  key: SinkKey,
  options: StateOptions,
): Promise<LocalCheckpoints> {
  const { stateDir, env, onNotice, signal } = options;
  let isTold = false;
  const onFailure = (error: unknown): undefined => {
    if (error instanceof TakenOverError) throw error;
    const problem = `checkpoints cannot be written: ${(error as Error).message}`;
    if (stateDir !== undefined)
      throw new CommandError('STATE_DIRECTORY_UNUSABLE', problem, 'Give a --state-dir that this user can write.');
    // A job in a read-only container, or on a full disk, still runs. Each save tries again.
    if (!isTold) onNotice(`${problem}; without a --state-dir the next run relies on what the server remembers`);
    isTold = true;
  };
  const directory = stateDir ?? stateHome(env);
  if (directory === undefined) {
    onFailure(new Error('the user has no home directory'));
    return noCheckpoints;
  }
  const file = new CheckpointFile(directory, key);
  await file.prepare().catch(onFailure);
  await removeObsolete<SinkKey>(
    directory,
    async (other) => other.clusterId === key.clusterId && isStreamGone(client, other, signal),
  );
  return {
    load: () => file.load().catch(onFailure),
    save: (checkpoint) => file.save(checkpoint).catch(onFailure),
  };
}
