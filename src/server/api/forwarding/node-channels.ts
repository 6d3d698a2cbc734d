/** gRPC connections to other nodes of the cluster. */
import type { ChannelCredentials } from '@grpc/grpc-js';
import { Channels, connectionWindowOption, type ChannelPorts } from '../../../client/common/channels.js';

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
 * so the window is the size of one message.
 */
export const makeStreamChannels = (credentials: () => ChannelCredentials, ports: ChannelPorts): Channels =>
  new Channels(
    { ...channelOptions, 'grpc-node.flow_control_window': 256 * 1024, [connectionWindowOption]: 4 * 1024 * 1024 },
    credentials,
    ports,
  );
