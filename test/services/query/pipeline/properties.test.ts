import fc from 'fast-check';
import { RE2JS } from 're2js';
import { describe, expect, it } from 'vitest';
import { inLokiMode } from '../../../../src/services/query/common/modes.js';
import type { IndexCondition, Literal, RecordView } from '../../../../src/services/query/common/records.js';
import { Needle } from '../../../../src/services/query/pipeline/needle.js';
import { impliedNamesOf } from '../../../../src/services/query/pipeline/implied.js';
import { StoredView } from '../../../../src/services/query/pipeline/plain-entry.js';
import { compileRegexp } from '../../../../src/services/query/pipeline/regexp/regexp.js';
import { compilationOf } from '../../../../src/services/query/pipeline/stage.js';
import { rounds } from '../../../support/rounds.js';
import { lineOf, pipelineOf, recordOf, refusalOf, run } from './records.js';

const numRuns = rounds(150, 1500);

const joined = (part: fc.Arbitrary<string>, maxLength: number, separator = ''): fc.Arbitrary<string> =>
  fc.array(part, { maxLength }).map((parts) => parts.join(separator));
const wordsOf = (text: string): fc.Arbitrary<string> => fc.constantFrom(...text.split(' '));

/** As the comment of `Literal` has it. */
function contains(line: Buffer, { bytes, ignoresCase }: Literal): boolean {
  if (!ignoresCase) return line.includes(Buffer.from(bytes));
  const folded = line
    .toString('latin1')
    .replaceAll('\xe2\x84\xaa', 'k')
    .replaceAll('\xc5\xbf', 's')
    .replaceAll(/[A-Z]/g, (letter) => letter.toLowerCase());
  return folded.includes(Buffer.from(bytes).toString('latin1'));
}

const meets = (line: Buffer, groups: readonly (readonly Literal[])[]): boolean =>
  groups.every((group) => group.some((literal) => contains(line, literal)));

describe('a needle', () => {
  it('finds what indexOf finds in the range', () => {
    const letters = (maxLength: number): fc.Arbitrary<string> => joined(wordsOf('a b B'), maxLength);
    const padding = fc.constantFrom(0, 0, 300, 2000).map((length) => 'a'.repeat(length));
    const property = fc.property(letters(4), letters(12), padding, fc.boolean(), (end, text, pad, ignoresCase) => {
      const fold = (value: string): string => (ignoresCase ? value.toLowerCase() : value);
      const word = fold(pad.slice(0, 299) + end);
      const { bytes, start, end: stop } = recordOf(pad + text);
      const expected = fold(pad + text).indexOf(word);
      const found = new Needle({ bytes: Buffer.from(word), ignoresCase }).find(bytes, start, stop);
      expect(found).toBe(expected < 0 ? -1 : start + expected);
    });
    fc.assert(property, { numRuns });
  });
});

describe('a regular expression', () => {
  const atom = wordsOf(
    'a b ab A k s K 1 é É 日 \\x{17f} \\x{212a} \\x{fffd} \\x{d83d}\\x{de00} . .* \\d \\b \\B ^ $ [ab] [Aa] [Kk] [^a] [^\\s\\S] (?i) (?-i) (?m) \\n',
  );
  const { source } = fc.letrec<{ source: string; part: string }>((tie) => ({
    source: fc.array(joined(tie('part'), 4), { minLength: 1, maxLength: 2 }).map((branches) => branches.join('|')),
    part: fc.oneof(
      { maxDepth: 2 },
      { arbitrary: atom, weight: 5 },
      fc
        .tuple(wordsOf('( (?: (?i:'), tie('source'), fc.constantFrom('', '', '?', '*', '+', '{2}', '{1,2}', '??'))
        .map(([open, inner, times]) => `${open}${inner})${times}`),
    ),
  }));
  const character = fc.oneof(
    { arbitrary: wordsOf('a a b A B k K s S 1 é É 日 \u017f \u212a \ufffd 😀 \n'), weight: 20 },
    fc.constant(Buffer.of(0xff)),
  );
  const line = fc.array(character, { maxLength: 8 }).map((parts) => Buffer.concat(parts.map((it) => Buffer.from(it))));

  it('matches where re2js does, and only lines that have its literals', () => {
    const property = fc.property(wordsOf(' (?i)'), source, fc.array(line, { minLength: 20 }), (flags, body, lines) => {
      const regexp = compileRegexp(flags + body, { ...compilationOf(''), position: 0 });
      const reference = RE2JS.compile(flags + body);
      for (const bytes of lines) {
        const isMatch = reference.test(bytes);
        expect(regexp.testLine(recordOf(bytes))).toBe(isMatch);
        expect(isMatch ? meets(bytes, regexp.required) : !regexp.matchesEverything).toBe(true);
      }
    });
    fc.assert(property, { numRuns });
  });

  it('ends on patterns that make a backtracking engine run for years', () => {
    const line = `${'a'.repeat(5000)}!`;
    expect(run('|~ "^(a+)+$"', line)).toBeUndefined();
    expect(run('| regexp "^(?P<x>a|aa)*$"', line)?.label('x')).toBe('');
    expect(run('{x=~"(a*)*b"}', '', { x: line })).toBeUndefined();
  });
});

describe('requirements', () => {
  it.each([
    ['|= "a" != "b" |= "c" or "d" |= ""', ['a', 'c|d']],
    ['|~ "(?i)TimeOut"', ['timeout/i']],
    ['|~ `(?i)conn.*refused \\d+`', ['refused /i', 'conn/i']],
    ['|~ "error|exception"', ['error|exception']],
    ['|~ `\\d+ms|took \\d`', ['ms|took ']],
    ['|~ `\\bid-[12]\\b`', ['id-1|id-2']],
    ['|~ "(?i)größe 12"', ['e 12/i']],
    ['|~ "(?i)连接"', ['连接']],
    ['|~ "a|.*"', []],
    ['|~ "ab.+c" or "d"', ['ab|d']],
    ['|~ "ab" or "."', []],
    ['|> "GET <_> HTTP/<_>"', [' HTTP/', 'GET ']],
    ['| json |= "a" | decolorize |= "b"', ['a']],
    ['| unpack |= "a"', []],
    ['| line_format "a" |= "a"', []],
  ])('of %s', (query, expected) => {
    const shown = ({ bytes, ignoresCase }: Literal): string =>
      Buffer.from(bytes).toString() + (ignoresCase ? '/i' : '');
    expect(pipelineOf(query).requirements.literals.map((group) => group.map(shown).join('|'))).toEqual(expected);
  });

  it('has the equalities on stored labels', () => {
    const query = '{a="1", b="", c!="1", d=~"x", detected_level="info"} | e="2" and (f="3" or g="4") | json | h="5"';
    const shown = (condition: IndexCondition): string => {
      if ('parts' in condition) return `(${condition.parts.map(shown).join(condition.type === 'all' ? ' ' : '|')})`;
      return condition.type === 'stored' ? condition.name + condition.value : condition.type;
    };
    expect(shown(pipelineOf(query).requirements.condition)).toBe('((e2 (f3|g4)) value a1 dx)');
  });
});

describe('judge', () => {
  it.each([
    ['{}', 'all'],
    ['{app="api", other="", user=~".*"} |= "" |~ ".*" | drop __error__, other | __error__="" | code >= 500', 'all'],
    ['| drop app="web" | user="x" or app="api"', 'all'],
    ['{app="web"}', 'none'],
    ['{other="x"}', 'none'],
    ['!= ""', 'none'],
    ['|= "a" | json | app="web"', 'none'],
    ['| drop user | user="x"', 'none'],
    ['| code < 500', 'none'],
    ['{user="x"}', 'some'],
    ['{detected_level="info"}', 'some'],
    ['|= "a"', 'some'],
    ['| drop app', 'some'],
    ['| drop user', 'some'],
    ['| keep app, code', 'some'],
    ['| app > 1', 'some'],
    ['| json | other="x"', 'some'],
    ['| json | code < 500', 'none'],
    ['| label_format app="web" | app="web"', 'some'],
  ])('%s: %s', (query, verdict) => {
    const labels = new Map(Object.entries({ app: 'api', code: '503' }));
    expect(pipelineOf(query).judge(labels, (name) => name === 'user')).toBe(verdict);
  });
});

/** The record before the first stage of a query. */
function withImplied(record: RecordView, query: string): StoredView {
  const view = new StoredView(impliedNamesOf(query));
  view.show(record);
  return view;
}

describe('any pipeline', () => {
  const names = [
    'a',
    'b',
    'a_extracted',
    'a_b',
    'detected_level',
    '__error__',
    '__error_details__',
    'service_name',
    'severity_text',
  ];
  const name = fc.constantFrom(...names);
  const value = wordsOf('1 2 x info 10.0.0.1');
  const matcher = fc
    .tuple(name, wordsOf('= = != =~ !~'), fc.oneof(value, wordsOf(' .* .+ 1|x JSONParserErr LabelFilterErr')))
    .map(([left, operator, right]) => `${left}${operator}"${right}"`);
  const condition = fc.oneof(
    matcher,
    name.map((it) => `${it} > 1`),
    fc.tuple(name, wordsOf('= !=')).map(([left, operator]) => `${left} ${operator} ip("10.0.0.0/8")`),
  );
  const filter = fc.oneof(
    condition,
    fc.tuple(condition, wordsOf('and or'), condition).map((parts) => `(${parts.join(' ')})`),
  );
  const stage = fc.oneof(
    fc.tuple(wordsOf('|= != |~ !~'), wordsOf(' 1 x a=1 .*')).map(([operator, text]) => `${operator} "${text}"`),
    filter.map((it) => `| ${it}`),
    fc.tuple(filter, wordsOf('and or'), filter).map((parts) => `| ${parts.join(' ')}`),
    fc
      .tuple(wordsOf('drop drop keep'), fc.array(fc.oneof(name, matcher), { minLength: 1, maxLength: 2 }))
      .map(([word, labels]) => `| ${word} ${labels.join(', ')} |= ""`),
    fc.tuple(wordsOf('a b'), name).map(([to, from]) => `| label_format ${to}=${from}`),
    fc.constantFrom(
      ...['| json |= ""', '| json b="a"', '| logfmt |= ""', '| logfmt --strict a="b"', '| unpack', '| decolorize'],
      ...[
        '| regexp "(?P<a>[12])"',
        '| pattern "<_>=<b>"',
        '|> "<_>=1<_>"',
        '|= ip("10.0.0.0/9")',
        '| line_format "a={{.b}}"',
      ],
      ...['| line_format "{{div 1 .a}}"', '| label_format b="{{div 2 .a}}", a=__error__'],
    ),
  );
  const query = fc
    .tuple(joined(matcher, 1), joined(stage, 4, ' '), fc.constantFrom('', inLokiMode('')))
    .map(([left, right, ending]) => `{${left}} ${right}${ending}`);
  const key = fc.constantFrom(...names, 'a.b', '_entry', 'level');
  const pairs = fc.array(fc.tuple(key, value), { maxLength: 3 });
  const line = fc.oneof(
    pairs.map((all) => JSON.stringify(Object.fromEntries(all))),
    pairs.map((all) => all.map((pair) => pair.join('=')).join(' ')),
    pairs.map((all) => JSON.stringify(Object.fromEntries(all)).slice(0, -2)),
    joined(wordsOf('a = 1 " { \u001b[m'), 5),
  );
  const values = fc.dictionary(fc.oneof(name, wordsOf('app level')), value, { maxKeys: 2 });
  const records = fc.array(fc.tuple(line, values, values), { minLength: 8 });

  it('keeps to its requirements and its verdict, and shows the same labels one by one as together', () => {
    const property = fc.property(query, records, (text, all) => {
      const pipeline = pipelineOf(text);
      for (const [content, labels, others] of all) {
        const attributes = Object.fromEntries(Object.entries(others).filter(([it]) => !(it in labels)));
        const record = recordOf(content, labels, attributes);
        const verdict = pipeline.judge(record.labels, (it) => it in attributes);
        const entry = pipeline.run(record);
        expect(verdict).not.toBe(entry === undefined ? 'all' : 'none');
        if (entry === undefined) continue;

        expect(meets(Buffer.from(content), pipeline.requirements.literals)).toBe(true);
        const holds = (condition: IndexCondition): boolean => {
          if ('parts' in condition) return condition.parts[condition.type === 'all' ? 'every' : 'some'](holds);
          return (
            condition.type !== 'stored' || (labels[condition.name] ?? attributes[condition.name]) === condition.value
          );
        };
        expect(holds(pipeline.requirements.condition)).toBe(true);
        const singly = names.map((it) => entry.label(it));
        const fields = entry.fields();
        const together = [...fields.labels, ...fields.attributes, ...fields.parsed];
        expect(names.map((it) => new Map(together).get(it) ?? '')).toEqual(singly);
        expect(new Map(together.filter(([, it]) => it !== '')).size).toBe(together.length);
        // Nothing is left of the records before.
        expect(pipelineOf(text).run(record)?.fields()).toEqual(fields);
        if (verdict === 'all') expect([lineOf(entry), fields]).toEqual([content, withImplied(record, text).fields()]);
      }
    });
    fc.assert(property, { numRuns });
  });

  it('compiles a template or refuses it with a place, and fills it in or reports a failure', () => {
    const word = wordsOf(
      '.a . $ $x := = | ( ) , 1 -1 1e999 9223372036854775807 "" "%5.2f%c%*d" "[" "2006" nil true if else end range with ' +
        'printf date toDate repeat indent trunc round div mod index fromJson eq lt int now count Replace len .a.b __line__',
    );
    const template = joined(
      joined(word, 4, ' ').map((action) => `{{${action}}}`),
      2,
    );
    const property = fc.property(template, (source) => {
      const text = `| line_format \`${source}\``;
      const refusal = refusalOf(text);
      if (refusal instanceof Error) expect(refusal.message).toMatch(/^Line 1, column \d+ of the query: /);
      else expect(run(text, '[1]', { a: '1' })?.label('__error__')).toMatch(/^(TemplateFormatErr)?$/);
    });
    fc.assert(property, { numRuns });
  });
});
