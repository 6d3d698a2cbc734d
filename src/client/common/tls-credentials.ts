/** The TLS credentials of a gRPC connection, for clients and for nodes that call each other. */
import { isIP } from 'node:net';
import type { ConnectionOptions } from 'node:tls';
import { credentials, type ChannelCredentials } from '@grpc/grpc-js';

/**
 * grpc-js sends the host as the server name even if it is an IP address. RFC 6066 forbids that, and Node 26 refuses it. grpc-js has
 * no option for it, so the name is taken out of its connector. The certificate is still checked against the address.
 */
export function tlsCredentials(...files: Parameters<typeof credentials.createSsl>): ChannelCredentials {
  const made = credentials.createSsl(...files);
  if (typeof made._createSecureConnector !== 'function') return made;
  const createConnector = made._createSecureConnector.bind(made);
  made._createSecureConnector = (...args) => {
    const connector = createConnector(...args);
    const { connectionOptions = {} } = connector as { connectionOptions?: ConnectionOptions };
    if (isIP(connectionOptions.servername ?? '') !== 0) delete connectionOptions.servername;
    return connector;
  };
  return made;
}
