/** The node turns what is typed into LogQL, so that the console and the command line have one language. */
import { api } from '../lib/api.js';
import { searchParamsOf } from '../lib/router.js';
import { useLoad, type Loaded } from '../lib/use-load.js';
import type { Compiled } from './logql.js';

const everything: Compiled = { mode: 'search', query: '{}', words: [], parses_lines: false };
const cachedMax = 200;
const cache = new Map<string, Compiled>();

export const alreadyCompiled = (text: string): Compiled | undefined => (text === '' ? everything : cache.get(text));

/** @throws ApiError QUERY_INVALID, with the line and column of the mistake as facts */
export async function compile(text: string, signal: AbortSignal): Promise<Compiled> {
  const compiled =
    alreadyCompiled(text) ??
    (await api<Compiled>('/v1/query/compile', { body: searchParamsOf({ search: text }), signal }));
  cache.delete(text);
  cache.set(text, compiled);
  if (cache.size > cachedMax) cache.delete(cache.keys().next().value ?? '');
  return compiled;
}

export function useCompiled(text: string): Loaded<Compiled> {
  const loaded = useLoad((signal) => compile(text, signal), [text]);
  const data = alreadyCompiled(text);
  return data === undefined ? loaded : { ...loaded, data, error: undefined, isLoading: false };
}
