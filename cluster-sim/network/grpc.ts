/** gRPC of a simulated process, with which it calls others and is called. */
import { Client } from '@grpc/grpc-js';
import type { MakeGrpcClient } from '../../src/client/common/channels.js';
import { SimulatedChannel } from './grpc-channel.js';
import type { GrpcMachine } from './grpc-server.js';

/** Where a node listens for clients. */
export const clientAddressOf = (machine: number): string => `node-${machine}:7400`;

/** @param onRequest is told of every message that is sent, with the path of its method */
export const grpcClientsOf =
  (machine: GrpcMachine, onRequest: (path: string, message: Buffer) => void = () => {}): MakeGrpcClient =>
  (address, credentials, options) =>
    new Client(address, credentials, {
      channelOverride: new SimulatedChannel({ ...machine, address, options, onRequest }),
    });
