/** Tests and benchmarks start their nodes, and the servers that those are compared with, as `logboom/testing` does. */
export * from '../../../src/testing/launcher.js';
