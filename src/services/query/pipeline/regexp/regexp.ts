/** Regular expressions of RE2's syntax. A match takes time linear in the length of the text. */
import { RE2JS, type Matcher } from 're2js';
import { parseRegexp, type RegexpNode } from '../../../../lib/parsers/regexp-tree.js';
import { invalidQuery } from '../../common/errors.js';
import type { Literal } from '../../common/records.js';
import { bytesOfLine, Needle, type LineBytes } from '../needle.js';
import { Dfa } from '../../../../lib/parsers/regexp-dfa.js';
import { literalsOfRegexp } from './literals.js';
import { programOf, type Program } from '../../../../lib/parsers/regexp-program.js';
import type { StagePosition } from '../stage.js';

/**
 * The limit on the instructions of all regular expressions of a query, which is about 30 MB. One large allocation
 * beyond a thread's heap would crash the whole process.
 */
const queryStepsMax = 100_000;
/** The table of a class such as `\pL` takes as much memory as this many instructions, and is built for each use. */
const unicodeClassSteps = 100;
const stepsMin = 250;
/** Groups are limited, because a capturing search keeps the offsets of all groups at each instruction. */
const groupsMax = 200;
/** The cache of a matcher grows to 8 MB, so only this many expressions of a query get a full one. */
const fullCachesMax = 4;
const smallCacheBytes = 256 * 1024;
/** A state of our own DFA takes 512 bytes. */
const statesMax = { full: 1024, small: 64 };

/** The whole match, followed by the groups. A group that did not participate is ''. */
export type CaptureGroups = readonly string[];

export interface RegexpMatch {
  readonly start: number;
  readonly end: number;
  readonly groups: CaptureGroups;
}

/**
 * With `part`, the expression may match anywhere in a text. With `whole`, it must match the entire text, and `.` also
 * matches a newline.
 */
type Extent = 'part' | 'whole';

/** @throws LogboomError QUERY_INVALID */
export function compileRegexp(
  source: string,
  { text, position, regexps }: StagePosition,
  extent: Extent = 'part',
): Regexp {
  const shown = source.length > 60 ? `${source.slice(0, 60)}...` : source;
  const invalid = (problem: string): Error =>
    invalidQuery(text, position, `The regular expression \`${shown}\` ${problem}`);
  const spend = (steps: number): void => {
    regexps.steps += steps;
    if (regexps.steps > queryStepsMax)
      throw invalid(
        'makes those of the query too large together. Use fewer, shorter ones, or fewer classes such as \\pL.',
      );
  };
  const { tree, size } = parseRegexp(source, {
    invalid,
    insteadOfLookAround: 'Use a second filter instead.',
    onUnicodeClasses: (count) => spend(count * unicodeClassSteps),
  });
  spend(Math.max(size, stepsMin));
  regexps.count += 1;
  const regexp = new Regexp(source, tree, extent, regexps.count > fullCachesMax ? smallCacheBytes : undefined);
  if (regexp.groupCount > groupsMax)
    throw invalid(`has more than ${groupsMax} groups. Write (?:...) for those that only group.`);
  return regexp;
}

/**
 * Returns a test of whole values in bytes, which gives undefined where it cannot decide.
 *
 * @param source must have compiled before, and so has been counted against its query's limits
 */
export function wholeTestOfBytes(source: string): (value: LineBytes) => boolean | undefined {
  const dfa = new Dfa(programOf(RE2JS.compile(source, RE2JS.DOTALL)), true, statesMax.small);
  return (value) => dfa.testLine(value);
}

export class Regexp {
  /** The numbers of the named groups. */
  readonly groupNumbers: ReadonlyMap<string, number>;
  /** A text with a match contains one literal of each group. */
  readonly required: readonly (readonly Literal[])[];
  /** If this is defined, a text has a match exactly when it contains one of these. */
  readonly equivalent: readonly Literal[] | undefined;
  readonly matchesEverything: boolean;
  readonly #engine: RE2JS;
  readonly #isWhole: boolean;
  /** The needles are defined if the expression is equivalent to a search for any one of them. */
  readonly #needles: readonly Needle[] | undefined;
  /** A needle has a `k` or an `s` that ignores case, and so also matches U+212A or U+017F. */
  readonly #hasWideForms: boolean;
  readonly #statesMax: number;
  #madeDfa: Dfa | undefined;

  constructor(source: string, tree: RegexpNode, extent: Extent, cacheBytes: number | undefined) {
    this.#isWhole = extent === 'whole';
    this.#engine = RE2JS.compile(source, this.#isWhole ? RE2JS.DOTALL : 0);
    // re2js, whose version is pinned, has no option for the size of its cache.
    if (cacheBytes !== undefined)
      Object.assign(this.#engine.re2?.().dfa ?? {}, { stateBudget: cacheBytes, memBudget: cacheBytes });
    this.groupNumbers = new Map(Object.entries(this.#engine.namedGroups()));
    const { required, equivalent } = literalsOfRegexp(tree);
    const literals = this.#isWhole ? undefined : equivalent;
    this.required = required;
    this.equivalent = literals;
    this.#statesMax = cacheBytes === undefined ? statesMax.full : statesMax.small;
    this.matchesEverything = source === '.*' || (literals ?? []).some(({ bytes }) => bytes.length === 0);
    this.#needles = literals?.map((literal) => new Needle(literal));
    this.#hasWideForms = (literals ?? []).some(
      ({ bytes, ignoresCase }) => ignoresCase && (bytes.includes(0x6b) || bytes.includes(0x73)),
    );
  }

  get groupCount(): number {
    return this.#engine.groupCount();
  }

  get program(): Program {
    return programOf(this.#engine);
  }

  get #dfa(): Dfa {
    return (this.#madeDfa ??= new Dfa(this.program, this.#isWhole, this.#statesMax));
  }

  test(text: string): boolean {
    return this.#dfa.test(text) ?? this.#testByEngine(text);
  }

  #testByEngine(text: string | Uint8Array): boolean {
    return this.#isWhole ? this.#engine.testExact(text) : this.#engine.test(text);
  }

  /** Each byte that is not UTF-8 counts as U+FFFD. */
  testLine(line: LineBytes): boolean {
    if (this.#needles !== undefined) {
      const { bytes, start, end } = line;
      for (const needle of this.#needles) if (needle.find(bytes, start, end) >= 0) return true;
      if (!this.#hasWideForms || !mayHaveWideForm(bytes, start, end)) return false;
    }
    return this.#dfa.testLine(line) ?? this.#testByEngine(bytesOfLine(line));
  }

  /** Returns the first match. */
  exec(text: string): CaptureGroups | undefined {
    const matcher = this.#engine.matcher(text);
    const isFound = this.#isWhole ? matcher.matches() : matcher.find();
    return isFound ? groupsOf(matcher) : undefined;
  }

  /**
   * Yields all non-overlapping matches from left to right. As in Go, an empty match directly after another does not
   * count. Each search may read the rest of the text, so the caller must limit how many matches it takes.
   */
  *matches(text: string): Generator<RegexpMatch> {
    const matcher = this.#engine.matcher(text);
    let lastEnd = -1;
    while (matcher.find()) {
      const end = matcher.end();
      if (end > lastEnd) yield { start: matcher.start(), end, groups: groupsOf(matcher) };
      lastEnd = end;
    }
  }

  /** Puts groups in place of `$1`, `${1}`, `$name` and `${name}`, and `$` in place of `$$`. An unknown group is ''. */
  expand(replacement: string, groups: CaptureGroups, onPart?: (part: string) => void): string {
    return replacement.replaceAll(/\$(?:\$|(\w+)|\{(\w+)\})/g, (_, bare?: string, braced?: string) => {
      const name = bare ?? braced;
      if (name === undefined) return '$';
      const part = groups[/^\d+$/.test(name) ? Number(name) : (this.groupNumbers.get(name) ?? -1)] ?? '';
      onPart?.(part);
      return part;
    });
  }
}

function groupsOf(matcher: Matcher): CaptureGroups {
  return Array.from({ length: matcher.groupCount() + 1 }, (_, group) => matcher.group(group) ?? '');
}

function mayHaveWideForm(bytes: Buffer, start: number, end: number): boolean {
  for (let at = start; at < end; at += 1) if (bytes[at] === 0xe2 || bytes[at] === 0xc5) return true;
  return false;
}
