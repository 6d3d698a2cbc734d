/** gRPC of a simulated process, with which it calls others and is called. */
import { Client, InterceptingCall, type Interceptor } from '@grpc/grpc-js';
import { sessions, type MakeGrpcClient } from '../../src/client/common/channels.js';
import { SimulatedChannel } from './grpc-channel.js';
import type { GrpcMachine } from './grpc-server.js';

/** Is told of each attempt at a call as its request leaves. What it answers is called with the response, if one comes. */
export type CallWatcher = (path: string, request: Buffer) => ((response: Buffer) => void) | undefined;

const interceptorOf =
  (watch: CallWatcher): Interceptor =>
  (options, nextCall) => {
    let onResponse: ReturnType<CallWatcher>;
    return new InterceptingCall(nextCall(options), {
      start: (metadata, _listener, next) =>
        next(metadata, {
          onReceiveMessage: (response: Buffer | null, pass) => {
            if (response !== null) onResponse?.(response);
            pass(response);
          },
        }),
      sendMessage: (request: Buffer, next) => {
        onResponse = watch(options.method_definition.path, request);
        next(request);
      },
    });
  };

/** @param onRequest is told of every message that is sent, with the path of its method */
export const grpcClientsOf =
  (
    machine: Omit<GrpcMachine, 'sockets'> & { readonly sockets: Pick<GrpcMachine['sockets'], 'connect'> },
    onRequest: (path: string, message: Buffer) => void = () => {},
    watch?: CallWatcher,
  ): MakeGrpcClient =>
  (address, credentials, options) => {
    const channel = new SimulatedChannel({ ...machine, address, options, onRequest });
    const client = new Client(address, credentials, {
      channelOverride: channel,
      ...(watch && { interceptors: [interceptorOf(watch)] }),
    });
    sessions.set(client, channel);
    return client;
  };
