/** Checks whom a node's process connects to, and who answers its calls. */
import type { MakeGrpcClient } from '../../src/client/common/channels.js';
import { installationAt, isWrongAddress } from './addresses.js';
import { grpcClientsOf } from './grpc.js';
import type { GrpcMachine } from './grpc-server.js';
import type { Surroundings } from '../nodes/surroundings.js';

export class ReceiverChecker {
  /** The installation that the node's disk was cloned from. */
  original: number | undefined;
  readonly #cluster: Surroundings;
  readonly #nodeId: number;

  constructor(cluster: Surroundings, nodeId: number) {
    this.#cluster = cluster;
    this.#nodeId = nodeId;
  }

  /** The attempt counts, because an original cannot tell a clone from a node that has moved. */
  connects(address: string): void {
    this.#cluster.verdict.require(
      installationAt(address) !== this.original,
      'clones-leave-the-original-alone',
      () => `the clone of node ${this.#nodeId} connects to its original's ${address}`,
    );
  }

  grpcClients(machine: GrpcMachine): MakeGrpcClient {
    return (address, credentials, options) => {
      this.connects(address);
      const watch = isWrongAddress(address) ? (path: string) => this.#callsWrongAddress(address, path) : undefined;
      return grpcClientsOf(machine, undefined, watch)(address, credentials, options);
    };
  }

  /** Returns what to do if the call is answered. */
  #callsWrongAddress(address: string, path: string): () => void {
    this.#cluster.count('calls to the address of another node');
    const message = `node ${this.#nodeId} gets an answer to ${path} at ${address}, from a node that it did not mean`;
    return () => this.#cluster.verdict.broken('only-the-receiver-answers', message);
  }
}
