/** `logboom/testing` starts throwaway nodes for the tests of an application. It works with any test runner. */
export { startCluster } from './cluster.js';
export type { TestCluster, TestClusterOptions } from './cluster.js';
export type { TestNode } from './node.js';
