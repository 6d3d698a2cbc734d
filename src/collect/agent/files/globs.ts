import path from 'node:path';
import picomatch from 'picomatch';

type Matcher = (text: string) => boolean;

interface Glob {
  /** The directory before the first wildcard. */
  readonly base: string;
  readonly matches: Matcher;
  /** Whether the last path component has no wildcards other than braces. */
  readonly spellsName: boolean;
  /** A matcher for each level below `base`. Undefined stands for any number of levels. */
  readonly levels: readonly (Matcher | undefined)[];
}

/** The flag `s` lets wildcards match line feeds. */
const options = { nonegate: true, flags: 's' };

/** Whether a text matches one of some globs, in which wildcards also match names that begin with a dot. */
export function globMatcher(patterns: readonly string[]): Matcher {
  return picomatch(patterns.map(withPlainParentheses), { ...options, dot: true });
}

/** Absolute globs and their exclusions. As in a shell, a wildcard does not match the dot of a hidden name. */
export class Globs {
  readonly #globs: readonly Glob[];
  readonly #isExcluded: Matcher;

  constructor(patterns: readonly string[], exclusions: readonly string[] = []) {
    this.#globs = patterns.map(withPlainParentheses).map(compile);
    this.#isExcluded = globMatcher(exclusions);
  }

  get bases(): string[] {
    return this.#globs.map(({ base }) => base);
  }

  /** A file in an excluded directory is excluded. */
  matches(file: string): boolean {
    if (!this.#globs.some(({ matches }) => matches(file))) return false;
    for (let at = file; at !== path.dirname(at); at = path.dirname(at)) if (this.#isExcluded(at)) return false;
    return true;
  }

  /** Whether a glob spells the name of this file out. */
  names(file: string): boolean {
    return this.#globs.some(({ matches, spellsName }) => spellsName && matches(file));
  }

  /** Whether a directory at this path could have a matching file, at any depth. */
  leadsTo(directory: string): boolean {
    return this.#globs.some((glob) => leadsTo(glob, directory)) && !this.#isExcluded(directory);
  }
}

/** Whether `inner` is `outer` or lies below it. */
export function isWithin(inner: string, outer: string): boolean {
  return inner === outer || inner.startsWith(outer.endsWith('/') ? outer : `${outer}/`);
}

/**
 * Escapes parentheses, bars and quotes, which in a file name are most likely literal. picomatch would treat the first
 * two as regular expression syntax, and drop quotes.
 */
function withPlainParentheses(pattern: string): string {
  return pattern.replace(/\\.|[()|"]/g, (found) => (found.length > 1 ? found : `\\${found}`));
}

function compile(pattern: string): Glob {
  const matcherOf = (glob: string): Matcher => picomatch(glob, options);
  // A slash between braces does not end a level.
  const parts = pattern.match(/(?:\\.|\{[^}]*\}|[^/])+/g) ?? [];
  const firstWild = parts.findIndex((part) => /[*?[{]/.test(part.replace(/\\./g, '')));
  const literal = parts.slice(0, firstWild < 0 ? -1 : firstWild);
  return {
    base: `/${literal.join('/').replace(/\\(.)/g, '$1')}`,
    matches: matcherOf(pattern),
    spellsName: !/[*?[]/.test(parts.at(-1)?.replace(/\\./g, '') ?? ''),
    levels: parts.slice(literal.length).map((part) => (/\*\*|\//.test(part) ? undefined : matcherOf(part))),
  };
}

function leadsTo({ base, levels }: Glob, directory: string): boolean {
  if (isWithin(base, directory)) return true;
  if (!isWithin(directory, base)) return false;
  const names = directory.slice(base.length).split('/').filter(Boolean);
  for (const [index, name] of names.entries()) {
    if (index >= levels.length) return false;
    const level = levels[index];
    if (level === undefined) return true;
    if (index === levels.length - 1 || !level(name)) return false;
  }
  return true;
}
