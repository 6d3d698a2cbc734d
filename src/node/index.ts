/** What the command line, tests and benchmarks need of the server. */
export { loadConfiguration } from '../server/config/index.js';
export type { Configuration, SettingEntry } from '../server/config/index.js';
export { startNode } from './node-process.js';
export type { RunningNode, StartOptions } from './node-process.js';
export { runNode } from './run-node.js';
export { SwitchedLinks } from './link-switch.js';
export { withRepository } from '../server/restore/offline.js';
export { findRestoreRefusal } from '../server/restore/make-plan.js';
export { planRestore, restoreNode } from '../server/restore/restore-node.js';
export type { RestoredPartition } from '../server/restore/restore-node.js';
export type { RestorePlan } from '../server/restore/plan.js';
export { removeDamaged, verifyArchive } from '../core/snapshot/index.js';
export type { ArchiveVerification, SnapshotProgress, SnapshotRepository } from '../core/snapshot/index.js';
export { FormationOperator } from '../server/cluster/formation/formation-operator.js';
export { choiceProblem, misnumberedNodes } from '../server/cluster/formation/formation-verdict.js';
export type { FormationAnswer } from '../server/cluster/formation/formation-verdict.js';
export type { FormationRecord } from '../server/cluster/common/formation-record.js';
