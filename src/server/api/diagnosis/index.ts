/** The command line imports this file to diagnose a cluster from its status. */
export { causesFirst, causesOf } from './causes.js';
export { isAtCut, isBeyondCut } from './cut-findings.js';
export { diagnose } from './diagnose.js';
export { findUnreadable } from './unreadable.js';
