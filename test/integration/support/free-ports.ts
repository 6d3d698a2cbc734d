import { freePorts } from '../../../src/testing/free-ports.js';

export { freePorts };

/** The first of the three ports of a node: gRPC, HTTP, links. */
export function freeNodePorts(): Promise<number> {
  return freePorts(3);
}

/** The same for a node with the listeners for senders, as `logboom dev` has them. */
export function freeDevPorts(): Promise<number> {
  return freePorts(9);
}
