/**
 * The one check for rules, panels and exports: seeing, changing or deleting one takes the right to read what it watches,
 * because its query may quote records. No permission on the cluster replaces that right. See docs/operate/security.md.
 */
import type { Caller } from './authenticator.js';

export interface Watched {
  /** The topics that it names exactly. */
  readonly topics: readonly string[];
  /** It also watches the topics that match one of these, as in a grant, and that its author may read. */
  readonly patterns?: readonly string[];
  readonly author?: string;
}

export function mayWatch(caller: Caller, { topics, patterns = [], author = '' }: Watched): boolean {
  // A grant matches a pattern, whose stars it takes for letters, only if it matches every name that the pattern does.
  const mayRead = (name: string): boolean => caller.mayOn(name, ['read']);
  return topics.every(mayRead) && (patterns.every(mayRead) || caller.readsAllOf?.(author) === true);
}
