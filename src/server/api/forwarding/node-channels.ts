/** gRPC connections to other nodes of the cluster. */
import type { ChannelCredentials } from '@grpc/grpc-js';
import { Channels, onSessionOption, type ChannelPorts } from '../../../client/common/channels.js';
import {
  CallWindows,
  callWindowBytes,
  type ReceivingCall,
  type ReceivingSession,
} from '../../../lib/async/call-windows.js';

const channelOptions = {
  // A page may have up to 64 MiB, and its last batch may exceed that.
  'grpc.max_receive_message_length': 96 * 1024 * 1024,
  'grpc.max_send_message_length': -1,
  // Keepalives detect a node that has vanished, even on an idle tail.
  'grpc.keepalive_time_ms': 10_000,
  'grpc.keepalive_timeout_ms': 5_000,
  // gRPC must not retry, because it does not know which calls are idempotent.
  'grpc.enable_retries': 0,
  // A node that comes back is to be used at once.
  'grpc.initial_reconnect_backoff_ms': 50,
  'grpc.max_reconnect_backoff_ms': 500,
  'grpc.service_config_disable_resolution': 1,
  'grpc.enable_http_proxy': 0,
  'grpc.enable_channelz': 0,
  // A page fits, so that its bytes do not wait for window updates.
  'grpc-node.flow_control_window': 4 * 1024 * 1024,
};

export const makeNodeChannels = (credentials: () => ChannelCredentials, ports: ChannelPorts): Channels =>
  new Channels(channelOptions, credentials, ports);

/**
 * These channels carry streamed responses. A forwarded tail whose client does not read makes this node hold its window,
 * so windows are wider than one message only within `budgetBytes`.
 */
export function makeStreamChannels(
  credentials: () => ChannelCredentials,
  ports: ChannelPorts,
  budgetBytes: number,
): Channels {
  const windows = new CallWindows(ports.clock, budgetBytes);
  const onSession = (session: ReceivingSession & { request(...parameters: unknown[]): ReceivingCall }): void => {
    const add = windows.manage(session);
    const request = session.request.bind(session);
    // A client's session has no event for its own calls.
    session.request = (...parameters) => {
      const call = request(...parameters);
      add(call);
      return call;
    };
  };
  const options = { ...channelOptions, 'grpc-node.flow_control_window': callWindowBytes, [onSessionOption]: onSession };
  return new Channels(options, credentials, ports);
}
