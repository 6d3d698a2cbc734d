/** Decides which log a file belongs to, from its name and the globs of the pipelines. */
import path from 'node:path';
import { liveNamesOf, withoutArchiveSuffix } from '../../tailer/common/paths.js';
import type { Globs } from './globs.js';

interface Rule {
  readonly globs: Globs;
  readonly firstRunMs?: () => number;
}

/** The logs of a file set, by their live paths. */
export interface Logs {
  ruleFor(at: string, real: string | undefined): Rule | undefined;
  isRunning(live: string): boolean;
  /** Returns the real path of a name that a glob matches. */
  realPathOf(at: string): string | undefined;
  start(live: string, real: string): void;
}

const logrotateSuffix = /^(\.\d{1,3}|[.-]\d{4}-?\d\d-?\d\d[\d_-]*)?$/;

/** The methods take the live path of a log as `source`, and the real path of a file with one of its rotated names as `real`. */
export class Naming {
  readonly #logs: Logs;

  constructor(logs: Logs) {
    this.#logs = logs;
  }

  /**
   * Returns the log that lists this file among its rotations, such as `app.log` for `app.log.1`.
   * @param starting a log to treat as running
   */
  rotatedFrom(at: string, starting?: string): string | undefined {
    const isKnown = (live: string): boolean => live === starting || this.#logs.isRunning(live);
    const known = livePathsOf(at).find((live) => isKnown(live) && !this.#isApart(live, at, undefined));
    if (known !== undefined) return known;
    // These endings show a rotation even while there is no live file.
    const plain = withoutArchiveSuffix(at).replace(/(?<=\.[a-z]+)\.\d{1,3}$/i, '');
    return plain !== at && this.#logs.ruleFor(plain, undefined) && !this.#isApart(plain, at, undefined)
      ? plain
      : undefined;
  }

  /** Whether the configuration makes the file a log of its own. */
  isNamedApart(source: string, real: string): boolean {
    return this.#isApart(source, beside(source, real), real);
  }

  /** Whether another source reads the file, unless this one finds a generation of its own in it. */
  isOthers(source: string, real: string): boolean {
    const at = beside(source, real);
    if (!this.#isSibling(source, real)) return false;
    if (this.#logs.isRunning(at) && hasSameExtension(source, at)) return true;
    return this.#isApart(source, at, real);
  }

  /**
   * Whether the file is matched only by a wildcard, and either that also matches the live name or the name is in
   * logrotate's style.
   */
  isLikelyRotation(source: string, real: string): boolean {
    const at = beside(source, real);
    const globs = this.#logs.ruleFor(at, real)?.globs;
    return globs !== undefined && (globs.matches(source) || isLogrotateName(at, source)) && !globs.names(at);
  }

  /** Whether a glob matches the file, and it is named like a live one. */
  mayBeLog(source: string, real: string): boolean {
    const at = beside(source, real);
    return hasSameExtension(source, at) && !isLogrotateName(at, source) && this.#logs.ruleFor(at, real) !== undefined;
  }

  /** The other logs that may have been rotated into a file that `source` lists. */
  parentsOf(source: string, name: string | undefined, changedNs: bigint): string[] {
    const real = name ?? this.#logs.realPathOf(source) ?? source;
    const isAfterFirstRun = (live: string): boolean =>
      Number(changedNs / 1_000_000n) >= (this.#logs.ruleFor(live, undefined)?.firstRunMs?.() ?? 0);
    return livePathsOf(beside(source, real))
      .filter((live) => live !== source && this.#logs.isRunning(live) && this.isOthers(live, real))
      .filter((live) => isAfterFirstRun(live) || isAfterFirstRun(source) || !this.isNamedApart(live, real));
  }

  /**
   * Starts a source for a file that is written or rotated on its own, if a glob matches it and it is named like a live
   * file.
   */
  separate(source: string, real: string): void {
    const at = beside(source, real);
    if (hasSameExtension(source, at) && !this.#logs.isRunning(at) && this.#isSibling(source, real))
      this.#logs.start(at, real);
  }

  /** Makes sure that a file which this log leaves to another has a source. */
  handOver(source: string, real: string): void {
    const at = beside(source, real);
    if (this.#logs.isRunning(at) || !this.isOthers(source, real)) return;
    const live = this.rotatedFrom(at) ?? at;
    if (!this.#logs.isRunning(live)) this.#logs.start(live, real);
  }

  /** A log also lists files beside the target of its link, where no glob may lead. */
  #isSibling(source: string, real: string): boolean {
    const at = beside(source, real);
    return livePathsOf(at).includes(source) && (at === real || this.#logs.realPathOf(at) === real);
  }

  #isApart(live: string, at: string, real: string | undefined): boolean {
    const rule = this.#logs.ruleFor(at, real);
    if (!rule) return false;
    // A pipeline for all other files is not meant to take the rotations of a log that has a pipeline of its own.
    if (isLogrotateName(at, live) && rule.globs.matches(live) && !rule.globs.names(at)) return false;
    return rule !== this.#logs.ruleFor(live, undefined) || (rule.globs.names(at) && hasSameExtension(live, at));
  }
}

/** The path under which a glob sees a rotated file. An entry's path is real, while a glob may go through links. */
export function beside(source: string, real: string): string {
  return path.join(path.dirname(source), path.basename(real));
}

function livePathsOf(at: string): string[] {
  return liveNamesOf(path.basename(at)).map((name) => path.join(path.dirname(at), name));
}

function isLogrotateName(at: string, live: string): boolean {
  return at.startsWith(live) && logrotateSuffix.test(withoutArchiveSuffix(at).slice(live.length));
}

function hasSameExtension(a: string, b: string): boolean {
  return path.extname(a) === path.extname(b);
}
