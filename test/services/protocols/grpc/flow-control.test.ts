/** How much clients may send ahead. */
import { connect } from 'node:http2';
import { expect, test } from 'vitest';
import { callWindowBytes, connectionWindowBytes } from '../../../../src/services/protocols/grpc/flow-control.js';
import { startTestNode } from '../../../support/test-node.js';

test('a connection to the gRPC port has a window for many sessions, and each call a larger one than HTTP/2 begins with', async () => {
  const { node } = await startTestNode();
  const session = connect(`http://${node.addresses.grpc}`);
  try {
    await new Promise((resolve, reject) => session.once('error', reject).once('remoteSettings', resolve));
    await expect.poll(() => session.state.remoteWindowSize).toBe(connectionWindowBytes);
    await expect.poll(() => session.remoteSettings.initialWindowSize).toBe(callWindowBytes);
  } finally {
    session.destroy();
  }
});
