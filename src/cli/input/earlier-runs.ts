/**
 * Remembers that a producer has appended input without a position, such as a pipe. The server cannot tell an expired
 * producer from a new one, so only this note shows that a run may repeat lines.
 */
import type { LogboomClient, StreamInfo } from '../../client/index.js';
import { CheckpointFile, removeObsolete, SavedLines } from '../../collect/tailer/checkpoints.js';
import { isStreamGone, type SinkKey } from '../../collect/tailer/stream-sink.js';

export interface EarlierRuns {
  readonly haveAppended: boolean;
  /** Never rejects, because the note serves only a warning. */
  readonly noteAppended: () => Promise<void>;
}

export async function earlierRunsOf(
  client: LogboomClient,
  { name: stream, epoch: streamEpoch }: StreamInfo,
  { producer, directory, signal }: { producer: string; directory: string; signal: AbortSignal },
): Promise<EarlierRuns> {
  const { clusterId } = await client.cluster.describe({ signal });
  const file = new CheckpointFile(directory, { clusterId, stream, streamEpoch, producer, input: 'lines' });
  const haveAppended = (await file.load().catch(() => undefined)) !== undefined;
  const save = async (): Promise<void> => {
    if (haveAppended) return;
    await file.prepare();
    await file.save({ firstNumber: 0, lines: new SavedLines(), files: { sources: [], generations: [] } });
    await removeObsolete<SinkKey>(
      directory,
      async (key) => key.clusterId === clusterId && isStreamGone(client, key, signal),
    );
  };
  return { haveAppended, noteAppended: () => save().catch(() => {}) };
}
