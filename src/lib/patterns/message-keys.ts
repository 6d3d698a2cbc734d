/** These keys hold the message of a JSON or logfmt line. Where a line has several, the console takes the first of this list. */
export const messageKeys: readonly string[] = ['msg', 'message', '_msg', 'log', 'text', 'event', 'body'];
