/**
 * The one check for rules, panels and exports: seeing, changing or deleting one takes the right to read what it watches,
 * because its query may quote records. No permission on the cluster replaces that right. See docs/operate/security.md.
 */
import type { Caller } from './authenticator.js';

export interface Watched {
  /** The topics that it names exactly. */
  readonly topics: readonly string[];
  /** The query names topics by these patterns, such as `shop-*`. Everyone but its author must be able to read all that they match. */
  readonly patterns?: readonly string[] | undefined;
  /** Whether it may also watch whatever else its author may read. */
  readonly isOpen?: boolean;
  readonly author?: string | undefined;
}

export function mayWatch(caller: Caller, { topics, patterns = [], isOpen = false, author = '' }: Watched): boolean {
  // A grant matches a pattern, whose stars it takes for letters, only if it matches every name that the pattern does.
  const mayRead = (name: string): boolean => caller.mayOn(name, ['read']);
  if (!topics.every(mayRead)) return false;
  if (caller.name === author) return true;
  // The author's rights do not stand in for a pattern, because an author who may read nothing would make it public.
  return patterns.every(mayRead) && (!isOpen || mayRead('*') || caller.readsAllOf?.(author) === true);
}
