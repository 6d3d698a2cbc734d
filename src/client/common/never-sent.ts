/**
 * grpc-js's words for a call that never got a connection, lost its channel or connection before it began, or was
 * refused before the other side processed it (REFUSED_STREAM; RFC 9113, 8.7), as a node does with calls that race with
 * its GOAWAY.
 */
export const neverSent = new RegExp(
  [
    'no connection established',
    'name resolution failed',
    'ECONNREFUSED',
    'channel closed before call started',
    'failed to start HTTP/2 stream',
    'stream refused by server',
    // Node 24 has these words for the previous two cases. Calls that had begun never end with these errors of their
    // session.
    'internal client error: (the session has been destroyed|new streams cannot be created)',
    'REFUSED_STREAM',
  ].join('|'),
  'i',
);
