/**
 * Where Logboom's own API and Loki answer a query differently, Loki's routes ask for Loki's answer. They do so with a comment at the
 * end, because the text is all of a query that reaches other nodes and threads, and the key of their caches.
 */
const mark = '\n# as in Loki';

export const inLokiMode = (query: string): string => query + mark;

export const isLokiMode = (query: string): boolean => query.trimEnd().endsWith(mark);

/** The query as its author wrote it. */
export const withoutMode = (query: string): string =>
  isLokiMode(query) ? query.trimEnd().slice(0, -mark.length) : query;
