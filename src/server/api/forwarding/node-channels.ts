/** gRPC connections to other nodes of the cluster. */
import type { ChannelCredentials } from '@grpc/grpc-js';
import { Channels, connectionWindowOption } from '../../../client/common/channels.js';
import type { ChannelPorts } from '../../../client/common/channels.js';

const channelOptions = {
  // A page may be asked up to 64 MiB, and its last batch may stick out of it.
  'grpc.max_receive_message_length': 96 * 1024 * 1024,
  'grpc.max_send_message_length': -1,
  // A node that is gone without a word is noticed, also by a tail that waits for nothing.
  'grpc.keepalive_time_ms': 10_000,
  'grpc.keepalive_timeout_ms': 5_000,
  // Only we know what may be sent twice.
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

/** For streams of answers. A forwarded tail whose client does not read makes this node hold its window, so that is one message. */
export const makeStreamChannels = (credentials: () => ChannelCredentials, ports: ChannelPorts): Channels =>
  new Channels(
    { ...channelOptions, 'grpc-node.flow_control_window': 256 * 1024, [connectionWindowOption]: 4 * 1024 * 1024 },
    credentials,
    ports,
  );
