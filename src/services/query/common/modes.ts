/**
 * The modes in which a query is evaluated. A mode travels as a comment at the end of the query, because only the text of
 * a query reaches other nodes and threads, and it is the key of their caches.
 */

/** Where Logboom and Loki evaluate a query differently, Loki's routes request Loki's behaviour. */
const lokiMark = '\n# as in Loki';

export const inLokiMode = (query: string): string => query + lokiMark;

export const isLokiMode = (query: string): boolean => query.trimEnd().endsWith(lokiMark);

/** Returns the query as its author wrote it. */
export const withoutMode = (query: string): string =>
  isLokiMode(query) ? query.trimEnd().slice(0, -lokiMark.length) : query;

/**
 * A search shows a record on which a stage has failed, so that its user sees the problem. An erasure cannot be undone, so
 * in its query no filter passes a record on a value that a failed stage has left open.
 */
const erasureMark = '\n# for an erasure';

export const inErasureMode = (query: string): string =>
  isLokiMode(query) ? inLokiMode(withoutMode(query) + erasureMark) : query + erasureMark;

export const isErasureMode = (query: string): boolean => withoutMode(query).endsWith(erasureMark);
