/**
 * grpc-js's words for a call that never got a connection, lost its channel or connection before it began, or was refused before the other
 * side looked at it (REFUSED_STREAM; RFC 9113, 8.7), as a node does with calls that cross its farewell.
 */
export const neverSent = new RegExp(
  [
    'no connection established',
    'name resolution failed',
    'ECONNREFUSED',
    'channel closed before call started',
    'failed to start HTTP/2 stream',
    'stream refused by server',
    // The last two under Node 24. Calls that had begun never end with these errors of their session.
    'internal client error: (the session has been destroyed|new streams cannot be created)',
    'REFUSED_STREAM',
  ].join('|'),
  'i',
);
