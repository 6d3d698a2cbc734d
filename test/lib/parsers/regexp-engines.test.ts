/** Guards the private parts of re2js and V8 that regular expressions use. */
import { RE2JS } from 're2js';
import { expect, test, vi } from 'vitest';
import { UserRegexp } from '../../../src/lib/parsers/pattern.js';
import { ops, programOf } from '../../../src/lib/parsers/regexp-program.js';
import { operatorOf, parseRegexp } from '../../../src/lib/parsers/regexp-tree.js';
import { Prefilter } from '../../../src/services/ingest-rules/prefilter.js';
import { lineOf } from '../../../src/services/query/pipeline/needle.js';
import { CaptureFinder } from '../../../src/services/query/pipeline/regexp/captures.js';

const checks = { invalid: (problem: string) => new Error(problem), insteadOfLookAround: '', onUnicodeClasses() {} };

test.each([
  ['', 'empty', 'nop'],
  ['a', 'literal', 'exactRune'],
  ['[a-c]', 'class', 'rune'],
  ['.', 'any-but-newline', 'notNewline'],
  ['(?s).', 'any', 'any'],
  ['^', 'text-start', 'assertion'],
  ['\\b', 'word-boundary', 'assertion'],
  ['(a)', 'capture', 'capture'],
  ['a*', 'star', 'alt'],
  ['a+', 'plus', 'exactRune'],
  ['a?', 'optional', 'alt'],
  ['a.', 'sequence', 'exactRune'],
  ['ab|cd', 'alternatives', 'alt'],
] as const)('re2js parses /%s/ as %s, and its program begins with %s', (source, operator, op) => {
  expect(operatorOf(parseRegexp(source, checks).tree)).toBe(operator);
  const { inst, start } = programOf(RE2JS.compile(source));
  expect(inst[start]?.op).toBe(ops[op]);
});

test('re2js keeps the size of its cache in two fields', () => {
  expect(RE2JS.compile('a').re2().dfa).toMatchObject({ stateBudget: 8 * 2 ** 20, memBudget: 8 * 2 ** 20 });
});

test('an unknown operator is refused', () => {
  expect(() => operatorOf({ op: 99, flags: 0, subs: [], runes: [] })).toThrow('unknown operator 99');
});

test('without the program of re2js, no text is ruled out', () => {
  const program = programOf({});
  expect(new Prefilter([program]).mayMatchText('a')).toBe(true);
  expect(new CaptureFinder(program, 0).find(lineOf('a'))).toBe('undecided');
});

test.each([true, false])('V8 runs a pattern only if it has its linear engine (%s)', (hasEngine) => {
  const pattern = new UserRegexp('a(b+)');
  const matcher = vi.spyOn(RE2JS.prototype, 'matcher');
  const withoutEngine = new Proxy(RegExp, {
    construct: (Native, [source, flags]: [string, string?]) => new Native(source, flags?.replace('l', '?')),
  });
  if (!hasEngine) vi.stubGlobal('RegExp', withoutEngine);
  expect(pattern.exec('xabb')?.[1]).toBe('bb');
  expect(matcher).toHaveBeenCalledTimes(hasEngine ? 0 : 1);
});
