import type { Random } from '../../src/lib/base/ports/random.js';
import { parseScenario, type Directive } from './datadriven.js';
import { Group } from './group.js';
import { differingFacts, logLine, Outcomes } from './outcomes.js';
import { ConfChangeScript, runQuorum } from './pure-directives.js';

export interface Difference {
  readonly line: number;
  readonly directive: string;
  readonly text: string;
}

export interface Replayed {
  /** Facts that were compared: states, messages, entries, progress, errors, results. */
  readonly facts: number;
  readonly differences: readonly Difference[];
  /** The file with the actual output in place of the expected. */
  readonly rewritten: string;
}

/** Same sequence in every run, so that a file fails or passes for good. */
export function scenarioRandom(seed = 1): Random {
  let state = seed;
  return {
    nextUint32: () => {
      state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
      return state;
    },
  };
}

/**
 * How the output of whole groups is compared. `lines`: each line but those of the log, for files that this replayer
 * wrote. `outcomes`: only what has happened, for files from outside, whose wording is that of another program.
 * Results of pure functions are compared exactly either way.
 */
type Comparison = 'lines' | 'outcomes';

/** Replays one file. A crash of the core is a difference, and ends the file. */
export function replay(text: string, comparison: Comparison): Replayed {
  const directives = parseScenario(text);
  const lines = text.split('\n');
  const differences: Difference[] = [];
  const edits: { directive: Directive; lines: readonly string[] }[] = [];
  const { run, compare } = replayerFor(directives, comparison);
  let facts = 0;
  for (const directive of directives) {
    const shown = [directive.command, ...directive.args.map((arg) => arg.key)].join(' ');
    try {
      const actual = run(directive);
      edits.push({ directive, lines: actual.length === 0 ? ['ok'] : actual });
      const compared = compare(directive, actual);
      facts += compared.facts;
      for (const difference of compared.differences) {
        differences.push({ line: directive.line, directive: shown, text: difference });
      }
    } catch (error) {
      differences.push({
        line: directive.line,
        directive: shown,
        text: `crashed: ${(error as Error).stack ?? String(error)}`,
      });
      break;
    }
  }
  if (directives.length > 0 && facts === 0) {
    differences.push({ line: 1, directive: 'file', text: 'no fact was compared: this file proves nothing' });
  }
  if (directives.length === 0)
    differences.push({ line: 1, directive: 'file', text: 'no directive: this file proves nothing' });
  return { facts, differences, rewritten: rewrite(lines, edits) };
}

interface Replayer {
  /** Answers what the directive prints. */
  readonly run: (directive: Directive) => string[];
  readonly compare: (directive: Directive, actual: readonly string[]) => { facts: number; differences: string[] };
}

function replayerFor(directives: readonly Directive[], comparison: Comparison): Replayer {
  const commands = new Set(directives.map((directive) => directive.command));
  if (commands.has('committed') || commands.has('vote')) return { run: runQuorum, compare: compareExactly };
  if (commands.has('simple') || commands.has('enter-joint') || commands.has('leave-joint')) {
    const script = new ConfChangeScript();
    return { run: (directive) => script.run(directive), compare: compareExactly };
  }
  const group = new Group(scenarioRandom());
  return {
    run: (directive) => group.run(directive),
    compare: comparison === 'lines' ? compareWithoutLog : outcomeComparer(),
  };
}

const compareExactly: Replayer['compare'] = ({ expected }, actual) => ({
  facts: expected.length,
  differences: differingLines(expected, actual),
});

const compareWithoutLog: Replayer['compare'] = (directive, actual) => {
  const expected = withoutLog(directive.expected);
  return { facts: expected.length, differences: differingLines(expected, withoutLog(actual)) };
};

/** Without log lines, indentation and "ok". */
function withoutLog(lines: readonly string[]): string[] {
  return lines.map((line) => line.trim()).filter((line) => line !== '' && line !== 'ok' && !logLine.test(line));
}

function outcomeComparer(): Replayer['compare'] {
  const expected = new Outcomes();
  const got = new Outcomes();
  // What is known stays wrong until it changes, and is to be named once.
  const named = new Set<string>();
  return (directive, actual) => {
    const before = expected.facts;
    expected.read(directive, directive.expected);
    got.read(directive, actual);
    const differences = differingFacts(expected, got).filter((difference) => !named.has(difference));
    for (const difference of differences) named.add(difference);
    return {
      facts: expected.facts - before,
      differences: [...differences, ...differingLines(expected.answers, got.answers)],
    };
  };
}

/** Line by line; after the first difference, what only one side has. */
function differingLines(expected: readonly string[], actual: readonly string[]): string[] {
  const at = expected.findIndex((line, i) => line !== actual[i]);
  const first = at < 0 ? expected.length : at;
  if (first === expected.length && actual.length === expected.length) return [];
  const context = contextOf(expected, first);
  const differences = [
    `${context}expected "${expected[first] ?? '(nothing more)'}", got "${actual[first] ?? '(nothing more)'}"`,
  ];
  const rest = new Map<string, number>();
  for (const line of actual.slice(first + 1)) rest.set(line, (rest.get(line) ?? 0) + 1);
  for (const line of expected.slice(first + 1)) {
    const left = rest.get(line) ?? 0;
    if (left === 0) differences.push(`missing "${line}"`);
    else rest.set(line, left - 1);
  }
  for (const [line, left] of rest)
    if (left > 0) differences.push(`unexpected "${line}"${left > 1 ? ` (${left} times)` : ''}`);
  return differences;
}

/** Which node and step of a longer output a line belongs to. */
function contextOf(lines: readonly string[], at: number): string {
  const head = lines.slice(0, at + 1).findLast((line) => line.startsWith('> '));
  return head === undefined ? '' : `${head.slice(2)}: `;
}

function rewrite(
  lines: readonly string[],
  edits: readonly { directive: Directive; lines: readonly string[] }[],
): string {
  const out = [...lines];
  for (const { directive, lines: actual } of edits.toReversed()) {
    out.splice(directive.expectedFrom, directive.expectedTo - directive.expectedFrom, ...actual);
  }
  return out.join('\n');
}
