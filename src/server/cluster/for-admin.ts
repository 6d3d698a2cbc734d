/** The methods of administration import this file to change members and leaders, and to report on them. */
export { causesFor, describeCauses, handicapOf, yieldsToOperator, type UnfitCause } from './fitness/fitness.js';
export type { AppendLoad, AppendRates } from './leadership/append-load.js';
export type { NodeLeadership } from './leadership/node-leadership.js';
export { nextSuccessor } from './leadership/transfers.js';
export type { MembershipAdmin } from './membership/membership.js';
export { batchAtOrAfter, firstLacking } from './rollback/shared-records.js';
export type { RollbackStatus } from './rollback/rollback-repair.js';
