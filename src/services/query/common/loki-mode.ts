/**
 * Where Logboom and Loki evaluate a query differently, Loki's routes request Loki's behaviour by appending a comment.
 * Only the text of a query reaches other nodes and threads, and it is the key of their caches.
 */
const mark = '\n# as in Loki';

export const inLokiMode = (query: string): string => query + mark;

export const isLokiMode = (query: string): boolean => query.trimEnd().endsWith(mark);

/** Returns the query as its author wrote it. */
export const withoutMode = (query: string): string =>
  isLokiMode(query) ? query.trimEnd().slice(0, -mark.length) : query;
