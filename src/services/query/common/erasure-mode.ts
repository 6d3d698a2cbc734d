/**
 * A search shows a record on which a stage has failed, so that its user sees the problem. An erasure cannot be undone, so
 * in its query no filter passes a record on a value that a failed stage has left open. Like Loki's mode, this one
 * travels as a comment.
 */
import { inLokiMode, isLokiMode, withoutMode } from './loki-mode.js';

const mark = '\n# for an erasure';

export const inErasureMode = (query: string): string =>
  isLokiMode(query) ? inLokiMode(withoutMode(query) + mark) : query + mark;

export const isErasureMode = (query: string): boolean => withoutMode(query).endsWith(mark);
