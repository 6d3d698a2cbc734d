import { asLsn } from '../../../lib/base/ids.js';
import type { Crc32 } from '../../../lib/base/ports/environment.js';
import type { StateMachine } from '../../../lib/base/state-machine.js';
import { ApplyTransaction, type StateStore } from '../../state-store/index.js';
import type { StoredEntries } from '../../wal/index.js';
import { isMachineCommand } from '../common/partition-command.js';

const replayBytes = 4 << 20;

/**
 * Applies the rest of a stopped replica's log to its store. Entries above the commit LSN are included, because they may have
 * been acknowledged. The group's own commands are skipped, so the store can never serve in that group again.
 */
export async function applyRestOfLog(
  log: StoredEntries,
  { store, machine }: { readonly store: StateStore; readonly machine: StateMachine<unknown> },
  crc32: Crc32,
  signal?: AbortSignal,
): Promise<void> {
  try {
    while (store.appliedLsn < log.durableLsn) {
      signal?.throwIfAborted();
      for (const entry of await log.read(asLsn(store.appliedLsn + 1), asLsn(log.durableLsn + 1), replayBytes)) {
        const transaction = new ApplyTransaction(store, crc32);
        transaction.begin(entry.lsn);
        if (isMachineCommand(entry)) machine.apply(entry.lsn, entry.data, transaction);
        transaction.end();
        await store.write(transaction.finish(machine.localWrites?.(entry.lsn)));
        machine.publish();
      }
    }
  } finally {
    await store.flush();
  }
}
