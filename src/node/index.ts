/** What the command line, tests and benchmarks need of the server. */
export { loadConfiguration } from '../config/index.js';
export type { Configuration, SettingEntry } from '../config/index.js';
export { startNode } from './node-process.js';
export type { RunningNode, StartOptions } from './node-process.js';
export { runNode } from './run-node.js';
export { SwitchedLinks } from './link-switch.js';
export { withRepository } from '../restore/offline.js';
export { findRestoreRefusal } from '../restore/make-plan.js';
export { planRestore, restoreNode } from '../restore/restore-node.js';
export type { RestoredPartition } from '../restore/restore-node.js';
export type { RestorePlan } from '../restore/plan.js';
export { removeDamaged, verifyArchive } from '../snapshot/index.js';
export type { ArchiveVerification, SnapshotProgress, SnapshotRepository } from '../snapshot/index.js';
export { FormationOperator } from '../cluster/formation/formation-operator.js';
export { choiceProblem, misnumberedNodes } from '../cluster/formation/formation-verdict.js';
export type { FormationAnswer } from '../cluster/formation/formation-verdict.js';
export type { FormationRecord } from '../cluster/common/formation-record.js';
