/** Lets a test stop the change of a topic halfway, in all nodes of its process. */
import { onTestFinished, vi } from 'vitest';
import type { LogboomError } from '../../src/lib/base/errors.js';
import { ShardSync } from '../../src/server/api/topics/shard-sync.js';
import { TopicChanges } from '../../src/server/api/topics/topic-changes.js';

// oxlint-disable-next-line typescript/unbound-method -- It is applied to an instance.
const { syncWith } = ShardSync.prototype;

/** Makes every sync of a further shard fail, until the returned function is called. */
export function failSyncs(error: LogboomError): () => void {
  const sync = vi.spyOn(ShardSync.prototype, 'syncWith').mockRejectedValue(error);
  onTestFinished(() => sync.mockRestore());
  return () => sync.mockRestore();
}

/** Runs every sync of a further shard twice at once, as happens when the cluster finishes a change whose caller is slow. */
export function doubleSyncs(): void {
  const sync = vi.spyOn(ShardSync.prototype, 'syncWith').mockImplementation(async function (this: ShardSync, ...args) {
    await Promise.all([syncWith.apply(this, args), syncWith.apply(this, args)]);
  });
  onTestFinished(() => sync.mockRestore());
}

/** Keeps the cluster from finishing changes by itself, until the returned function is called. */
export function leaveChangesUnfinished(): () => void {
  const finish = vi.spyOn(TopicChanges.prototype, 'finish').mockResolvedValue();
  onTestFinished(() => finish.mockRestore());
  return () => finish.mockRestore();
}
