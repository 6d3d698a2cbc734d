import { describe, expect, it } from 'vitest';
import { labelsOf, lineOf, pipelineOf, recordOf, refusalOf, run } from './records.js';

const labels = {
  verb: 'GET',
  path: '/a b/é',
  code: '503',
  id: '9007199254740993',
  list: '[{"q":"x","n":18446744073709551615},{"q":"y","n":1.5,"__proto__":null}]',
};
const queryOf = (template: string): string => `| line_format ${JSON.stringify(template)}`;

describe('line_format', () => {
  it.each([
    ['', ''],
    ['{{.verb}} {{ .path }}{{.missing}} }}', 'GET /a b/é }}'],
    ['a \n{{- .verb -}}\t b{{/* "}} */}} {{- /* c */ -}} c{{-3}}', 'aGETbc-3'],
    ['{{"a\\n\\u00e9\\xc3\\xa9\\033"}}{{`\\n}}`}}', 'a\néé\x1b\\n}}'],
    ['{{1.50}} {{0x10}} {{010}} {{1e6}} {{true}}', '1.5 16 8 1e+06 true'],
    ['{{.__proto__}}{{.constructor}}{{index . "toString"}}{{index . "verb"}}{{$.code}}', 'GET503'],
    ['{{__line__ | upper}} {{__timestamp__}}', 'THE LINE 2024-03-09 22:05:07.012345678 +0000 UTC'],
    ['{{if .missing}}a{{else if eq .verb "PUT" "GET"}}b{{else}}c{{end}}', 'b'],
    ['{{if and .verb (not .code)}}a{{else}}b{{end}}{{or .missing .verb (div 1 0)}}', 'bGET'],
    ['{{ge (int .code) 500}} {{lt .code "6"}} {{gt 1.5 1}} {{ne 1 1}} {{le 2 1}}', 'true true true false false'],
    ['{{$a := .verb}}{{if 1}}{{$a = "b"}}{{$a := "c"}}{{$a}}{{end}}{{$a}}', 'cb'],
    ['{{with .verb}}{{.}}{{$.code}}{{end}}{{with .missing}}a{{else}}{{.code}}{{end}}', 'GET503503'],
    ['{{range $i, $x := fromJson .list}}{{$i}}{{$x.q}}{{.n}} {{end}}', '0x18446744073709551615 1y1.5 '],
    ['{{range fromJson "no"}}a{{else}}b{{end}}{{(index (fromJson .list) 1).q}}', 'by'],
    ['{{fromJson `{"b":[1,true],"a":null}`}} {{len (fromJson .list)}} {{len "é"}}', 'map[a:<nil> b:[1 true]] 2 2'],
    ['{{.path | replace " " "_" | trunc 4 | upper}} {{lower .verb}} {{title "a b-c_d"}}', '/A_B get A B-C_d'],
    [
      '{{trunc -2 "a😀c"}} {{trunc 9 "ab"}} {{substr 1 2 "a😀c"}} {{substr -1 1 "ab"}} {{substr 1 -1 "abc"}}',
      '😀c ab 😀 a bc',
    ],
    ['{{trim " a "}}{{trimAll "$/" "$/b/"}}{{trimPrefix "-" "--c"}}{{trimSuffix "" "d"}}', 'ab-cd'],
    [
      '{{Replace "aaa" "a" "$&" 2}} {{replace "" "-" "ab"}} {{TrimLeft "xax" "x"}}{{TrimRight "xax" "x"}}',
      '$&$&a -a-b- axxa',
    ],
    ['{{contains "E" .verb}} {{hasPrefix "E" .verb}} {{hasSuffix "T" .verb}}', 'true false true'],
    ['{{repeat 2 "ab"}}{{nindent 1 "a\\nb"}}', 'abab\n a\n b'],
    [
      '[{{alignLeft 4 "ab"}}][{{alignLeft 1 "ab"}}][{{alignRight 4 "ab"}}][{{alignRight 1 "ab"}}]',
      '[ab  ][a][  ab][b]',
    ],
    ['{{.missing | default "-"}}{{.verb | default "-"}}', '-GET'],
    ['{{urlencode .path}} {{urldecode "a+%C3%A9"}} {{b64enc "é"}} {{b64dec "w6k"}}', '%2Fa+b%2F%C3%A9 a é w6k= é'],
    ['{{regexReplaceAll "(a*)b(?P<x>c)" "aabc bc" "${1}-$x$$$1z"}}', 'aa-c$ -c$'],
    ['{{regexReplaceAllLiteral "a*" "baac" "$1"}} {{count "a|b" "abab"}} {{count .verb "GETGET"}}', '$1b$1c$1 4 2'],
    [
      '{{add .id 1 1}} {{sub 5 .code}} {{mul 5 2 3}} {{div -7 2}} {{mod 10 3}} {{add "x" "1.9"}}',
      '9007199254740995 -498 30 -3 1 1',
    ],
    ['{{addf 0.1 0.2}} {{subf 5.5 2 1.5}} {{mulf 1.1 100}} {{divf 10 2 4}} {{float64 "3.5"}}', '0.3 2 110 1.25 3.5'],
    ['{{max 1 3 2}} {{min 2 1}} {{maxf 1 2.5}} {{minf 1.5 2}} {{ceil 1.01}} {{floor 1.99}}', '3 1 2.5 1.5 2 1'],
    ['{{round 1.23456 3}} {{round 1.23 1 .2}} {{bytes "2KiB"}} {{duration "1m30s"}}', '1.235 1.3 2048 90'],
    ['{{printf "%-5s|%5.2s|%q|%x|%%" .verb .verb "a\\"\\n" "é"}}', 'GET  |   GE|"a\\"\\n"|c3a9|%'],
    [
      '{{printf "%05d|%+d|%#x|%.2f|%.0f|%8.1e|%v|%t|%*d" -42 1 255 3.14159 2.5 1234.5 0.5 true 3 7}}',
      '-0042|+1|0xff|3.14|2| 1.2e+03|0.5|true|  7',
    ],
    [
      '{{printf "%d %s" .code}} {{printf "" 1}} {{print 1 2 "a" 3}}',
      '%!d(string=503) %!s(MISSING) %!(EXTRA int=1) 1 2a3',
    ],
    [
      '{{__timestamp__ | date "Mon Jan _2 3:04:05.000PM 06 002 Z07:00 -0700"}}',
      'Sat Mar  9 10:05:07.012PM 24 069 Z +0000',
    ],
    [
      '{{unixEpoch __timestamp__}} {{unixEpochMillis __timestamp__}} {{gt (int (unixEpochNanos now)) 0}}',
      '1710021907 1710021907012 true',
    ],
    ['{{toDate "02/Jan/2006:15:04:05 -0700" "09/Mar/2024:23:05:07.5 +0100"}}', '2024-03-09 22:05:07.5 +0000 UTC'],
    ['{{toDateInZone "2006-01-02 3pm" "Europe/Berlin" "2024-07-01 12am" | date "January 2, 15h"}}', 'June 30, 22h'],
    ['{{toDate "2006-01-02" "2023-02-29"}}', '0001-01-01 00:00:00 +0000 UTC'],
    ['{{unixToTime "1710021907012" | unixEpochNanos}} {{date "2006" 0}}', '1710021907012000000 1970'],
  ])('%s', (template, expected) => {
    const entry = run(queryOf(template), 'the line', labels);
    expect([lineOf(entry), entry?.label('__error_details__')]).toEqual([expected, '']);
  });

  it.each([
    ['{{div 1 .missing}}', 'division by zero'],
    ['{{eq .code 503}}', 'string and int cannot be compared'],
    ['{{.verb.x}}', 'no such field'],
    ['{{range .verb}}{{end}}', 'needs a list or a map'],
    ['{{date "2006" .code}}', 'a time is needed'],
    ['{{duration .verb}}', 'not a duration'],
    ['{{urldecode "%"}}', 'urldecode'],
    ['{{unixToTime .verb}}', 'unixToTime'],
    ['{{toDateInZone "" "Nowhere" ""}}', 'no such time zone'],
    ['{{count (print "(") ""}}', 'regular expression is invalid'],
    ['{{repeat 200000 "a" | count "a"}}', 'too many steps'],
    ['{{repeat 9999999999999 "a"}}', 'longer than'],
    ['{{printf "%9999999999s" ""}}', 'longer than'],
    ['{{printf "%.9999999999d" 1}}', 'longer than'],
    ['{{alignLeft 9999999999 ""}}', 'longer than'],
    ['{{repeat 99999 "\\n" | indent 99999}}', 'longer than'],
    ['{{$a := repeat 99999 "a"}}{{replace "a" $a $a}}', 'longer than'],
    ['{{$a := repeat 999 "a"}}{{regexReplaceAllLiteral "a" $a $a}}', 'longer than'],
    ['{{regexReplaceAll "a+" (repeat 9999 "a") (repeat 9999 "$0")}}', 'too many steps'],
    ['{{$a := printf "%200000s" ""}}'.repeat(100), 'too many steps'],
    ['{{$a := fromJson (print "[" (repeat 70000 "{},") "1]")}}', 'too many steps'],
    [`{{$a := "a"}}${'{{$a = print $a $a}}'.repeat(40)}`, 'longer than'],
    [`{{$a := fromJson "[1,2,3,4]"}}${'{{range $a}}'.repeat(30)}${'{{end}}'.repeat(30)}`, 'too many steps'],
  ])('keeps the line where template %# fails', (template, details) => {
    const entry = run(queryOf(template), 'the line', labels);
    expect([lineOf(entry), entry?.label('__error__')]).toEqual(['the line', 'TemplateFormatErr']);
    expect(entry?.label('__error_details__')).toContain(details);
  });

  it('bounds what all templates make of one record, and begins anew with the next', () => {
    const stages = Array.from({ length: 100 }, (_, index) => `| label_format a${index}="{{repeat 200000 \\"a\\"}}"`);
    const pipeline = pipelineOf(stages.join(' '));
    for (const line of ['first', 'second']) {
      const entry = pipeline.run(recordOf(line));
      expect(['a0', 'a99'].map((name) => entry?.label(name).length)).toEqual([200_000, 0]);
      expect(entry?.label('__error_details__')).toContain('too many steps');
    }
  });

  it('bounds a chain of stages that double the line', () => {
    const entry = run(queryOf('{{__line__}}{{__line__}}').repeat(40), 'a');
    expect([entry?.lineBytes(), entry?.label('__error__')]).toEqual([256 * 1024, 'TemplateFormatErr']);
  });

  it('gives later stages the new line, and each record its own', () => {
    const pipeline = pipelineOf('| json | line_format "{{.msg}}" |= "=" | logfmt | line_format "{{.a}}"');
    const lines = ['{"msg":"a=1"}', '{"msg":"a","x":"="}', '{"msg":"a=2"}'];
    expect(lines.map((line) => lineOf(pipeline.run(recordOf(line))))).toEqual(['1', undefined, '2']);
  });

  it.each([
    ['QUERY_NOT_SUPPORTED', '"a" {{ .a | sha1sum }}', 'sha1sum', 'function sha1sum'],
    ['QUERY_NOT_SUPPORTED', '{{ upper constructor }}', 'constructor', 'function constructor'],
    ['QUERY_NOT_SUPPORTED', '{{ status }}', 'status', 'write .status'],
    ['QUERY_NOT_SUPPORTED', '{{ template "x" }}', 'template', 'action template'],
    ['QUERY_NOT_SUPPORTED', '{{ __timestamp__.Unix }}', '.Unix', 'method .Unix'],
    ['QUERY_INVALID', 'a {{ .a', '{{', 'without }}'],
    ['QUERY_INVALID', '{{ .a ; }}', ';', 'unexpected ;'],
    ['QUERY_INVALID', '{{}}', '}}', 'unexpected }}'],
    ['QUERY_INVALID', '{{ (.a }}', '}}', 'unexpected }}'],
    ['QUERY_INVALID', '{{ if .a }}', 'if', 'no {{end}}'],
    ['QUERY_INVALID', '{{ end }}', 'end', 'unexpected end'],
    ['QUERY_INVALID', '{{ .a .b }}', '.b', 'not a function'],
    ['QUERY_INVALID', '{{ .a | .b }}', '.b', 'not a function'],
    ['QUERY_INVALID', '{{ $x }}', '$x', 'without defining'],
    ['QUERY_INVALID', '{{ .a | trunc }}', 'trunc', 'takes 2'],
    ['QUERY_INVALID', '{{ count "(" .a }}', 'count', 'missing closing'],
    ['QUERY_INVALID', `{{${'('.repeat(100)}1${')'.repeat(100)}}}`, '1', 'nested'],
  ])('answers %s for %s', (reason, template, at, problem) => {
    const query = `{} ${queryOf(template)}`;
    expect(refusalOf(query)).toMatchObject({
      reason,
      facts: { column: query.indexOf(at, 3) + 1 },
      message: expect.stringContaining(problem) as string,
    });
  });
});

describe('label_format', () => {
  it.each([
    ['c=a', { c: '1', b: '2' }],
    ['b=a', { b: '1' }],
    ['a=a', { a: '1', b: '2' }],
    ['b=missing', { a: '1', b: '2' }],
    ['c="{{.a}}{{.b}}"', { a: '1', b: '2', c: '12' }],
    ['a="{{.b}}", b="{{.a}}"', { a: '2', b: '1' }],
    ['c=a, d="{{.c}}"', { b: '2', c: '1', d: '1' }],
    ['a=""', { b: '2' }],
    ['a="{{div 1 0}}"', { a: '1', b: '2', __error__: 'TemplateFormatErr', __error_details__: 'division by zero' }],
  ])('%s', (assignments, expected) => {
    expect(labelsOf(run(`| label_format ${assignments}`, '', { a: '1' }, { b: '2' }))).toEqual(expected);
  });
});
