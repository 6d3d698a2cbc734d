/** An observer that does something else, or more, in some of its calls. */
import type { ReplicaObserver } from '../../src/core/partition/index.js';

export function withOverrides(observer: ReplicaObserver, overrides: Partial<ReplicaObserver>): ReplicaObserver {
  return {
    onOutput: (output) => observer.onOutput(output),
    onDurable: (token, durableLsn) => observer.onDurable(token, durableLsn),
    onConfChange: (lsn, term, confState) => observer.onConfChange(lsn, term, confState),
    onApplied: (appliedLsn, stateHash) => observer.onApplied(appliedLsn, stateHash),
    onStoreReopened: (appliedLsn) => observer.onStoreReopened(appliedLsn),
    onSteppedDown: (fault) => observer.onSteppedDown(fault),
    onPersisted: (persistedLsn) => observer.onPersisted(persistedLsn),
    onTrimPoint: (trimPoint) => observer.onTrimPoint(trimPoint),
    onArchive: (archive) => observer.onArchive(archive),
    onInstalling: (start, from) => observer.onInstalling(start, from),
    onInstalled: (start, stateHash) => observer.onInstalled(start, stateHash),
    onFault: (error) => observer.onFault(error),
    onDiscarded: () => observer.onDiscarded(),
    onCorruptHandover: (successor) => observer.onCorruptHandover(successor),
    ...overrides,
  };
}
