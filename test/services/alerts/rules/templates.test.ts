import { expect, test } from 'vitest';
import type { RuleGroup } from '../../../../src/lib/proto/generated/logboom/v1/alerts.js';
import { checkRulesTask, expandTask } from '../../../../src/services/alerts/rules/tasks.js';
import { compileAlertTemplate } from '../../../../src/services/alerts/rules/templates.js';
import { templateCases, templateData } from './template-cases.js';

test.each(templateCases)('%s', (template, text) => {
  expect(compileAlertTemplate(template)(templateData)).toBe(text);
});

test.each([
  ['{{ externalURL }}/x {{ pathPrefix }}', 'https://example.com/logs/x /logs'],
  ['{{ toDuration 0 }} {{ toDuration 10 }} {{ toDuration "1800" }} {{ toDuration -3601.5 }}', '0s 10s 30m0s -1h0m1.5s'],
  ['{{ toDuration 0.25 }} {{ toDuration 0.0000025 }} {{ toDuration 1e-9 }}', '250ms 2.5µs 1ns'],
])('%s', (template, text) => {
  expect(compileAlertTemplate(template)({ ...templateData, externalUrl: 'https://example.com/logs' })).toBe(text);
});

test.each([
  ['{{ humanize $labels.app }}', 'a number is needed'],
  ['{{ .app }}', 'for a label, write $labels.app'],
  ['{{ slice $labels.app 9 }}', 'index out of range'],
  ['{{ match (print "(") "" }}', 'a regular expression is invalid'],
  ['{{ printf "%999999999d" 1 }}', 'longer than'],
  [`${'{{ range $labels }}'.repeat(40)}${'{{ end }}'.repeat(40)}`, 'too many steps'],
  ['{{ if }}', 'unexpected }}'],
])('an error becomes the text: %s', (template, problem) => {
  const text = compileAlertTemplate(template)(templateData);
  expect(text).toMatch(/^<error expanding template: .*>$/);
  expect(text).toContain(problem);
});

test('each series gets its own texts, and the values of its labels stay text', () => {
  const templates = { labels: { who: '{{ $labels.app }}' }, annotations: { count: '{{ $value }}' } };
  const data = [
    { labels: { app: '{{ $value }}' }, value: 1 },
    { labels: {}, value: 2 },
  ];
  expect(expandTask.run({ templates, data, externalLabels: {}, externalUrl: '' })).toEqual([
    { labels: { who: '{{ $value }}' }, annotations: { count: '1' } },
    { labels: { who: '' }, annotations: { count: '2' } },
  ]);
});

test.each([
  ['{{ query "up" }}', 'The template function query is not supported'],
  ['{{ graphLink "up" }}', 'The template function graphLink is not supported. docs/read/alerts.md lists'],
  ['{{ value }}', 'The template function value is not supported. For the variable, write $value.'],
  ['{{ app }}', 'The template function app is not supported. For a label, write $labels.app.'],
  ['{{ __line__ }}', 'The template function __line__ is not supported'],
  ['{{ $label.app }}', 'The template uses $label without defining it'],
  ['{{ match "(" "" }}', 'The regular expression `(`'],
])('the check refuses %s', (summary, problem) => {
  const rule = { alert: 'Errors', expr: '', forMs: 0, keepFiringForMs: 0, labels: {}, annotations: { summary } };
  const group: RuleGroup = { name: 'web', intervalMs: 0, limit: 0, queryOffsetMs: 0, labels: {}, rules: [rule] };
  expect(() => checkRulesTask.run([group])).toThrow(`group "web", rule "Errors": annotations.summary: ${problem}`);
});

test('long expansions are cut, and short ones beside them stay whole', async () => {
  const long = '{{ repeat 100000 "x" }}';
  const templates = { labels: {}, annotations: { a: long, b: long, short: '{{ $value }}' } };
  const [texts] = await expandTask.run({
    externalLabels: {},
    externalUrl: '',
    templates,
    data: [{ labels: {}, value: 10 }],
  });
  expect(texts?.annotations).toEqual({ a: 'x'.repeat(8191), b: 'x'.repeat(8191), short: '10' });
});
