/**
 * The view is in the URL's fragment, as in `#/topics/web?tab=groups`. So the node needs no route for it, and a search never
 * gets into the log of a proxy.
 */
import { Store, useStore } from './store.js';

export interface Route {
  /** Decoded: `['topics', 'web']`. */
  readonly segments: readonly string[];
  readonly params: URLSearchParams;
}

/** Undefined and empty values are left out, and a list repeats its name. */
export type Params = Readonly<Record<string, string | number | boolean | undefined | readonly string[]>>;

export function searchParamsOf(params: Params): URLSearchParams {
  const pairs = Object.entries(params).flatMap(([name, value]) =>
    [value].flat().flatMap((each) => (each === undefined || each === '' ? [] : [[name, String(each)]])),
  );
  return new URLSearchParams(pairs);
}

/** `hrefOf(['topics', name], { tab: 'groups' })`, for a link or for `navigate`. */
export function hrefOf(segments: readonly string[], params: Params = {}): string {
  const query = searchParamsOf(params).toString();
  return `#/${segments.map(encodeURIComponent).join('/')}${query === '' ? '' : `?${query}`}`;
}

function decoded(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}

function routeOf(hash: string): Route {
  const [, path = '', query = ''] = /^#?([^?]*)\??(.*)$/s.exec(hash) ?? [];
  return { segments: path.split('/').filter(Boolean).map(decoded), params: new URLSearchParams(query) };
}

const route = new Store(routeOf(location.hash));
addEventListener('hashchange', () => route.set(routeOf(location.hash)));

export const useRoute = (): Route => useStore(route);

/** @param replace leaves no entry in the history */
export function navigate(href: string, { replace = false } = {}): void {
  try {
    if (replace || href === location.hash) history.replaceState(null, '', href);
    else history.pushState(null, '', href);
  } catch {
    // Browsers refuse more than about ten changes a second, as when a key is held down. The next one catches up.
  }
  route.set(routeOf(href));
}
