import { expect, test } from 'vitest';
import { readRuleFile } from '../../../../src/services/alerts/rules/rule-file.js';
import { ruleFileText } from '../../../../src/services/alerts/rules/written.js';
import { savedForms } from '../../../support/saved-forms.js';

const text = `groups:
  - name: web
    interval: 1m30s
    limit: 20
    query_offset: 45s
    labels: &team
      team: web
    rules:
      - alert: ManyErrors
        expr: |
          sum by (app) (rate({topic="web"} |= "error" [5m]))
            > 0.5
        for: 10m
        keep_firing_for: 1h0m0s
        labels:
          <<: *team
          page: true
          priority: 01
          version: 1.10
          quiet: no
        annotations:
          summary: Fehler in {{ $labels.app }} über {{ $value | humanize }}
---
namespace: shop/eu
groups:
  - name: web
    rules:
      - alert: Panic
        record: ''
        expr: '{topic="shop"} |= "panic"'
        for: 0s
        labels:
---
`;

const groups = [
  {
    namespace: 'rules',
    name: 'web',
    intervalMs: 90_000,
    limit: 20,
    queryOffsetMs: 45_000,
    labels: { team: 'web' },
    rules: [
      {
        alert: 'ManyErrors',
        expr: 'sum by (app) (rate({topic="web"} |= "error" [5m]))\n  > 0.5\n',
        forMs: 600_000,
        keepFiringForMs: 3_600_000,
        labels: { team: 'web', page: 'true', priority: '01', version: '1.10', quiet: 'no' },
        annotations: { summary: 'Fehler in {{ $labels.app }} über {{ $value | humanize }}' },
      },
    ],
  },
  {
    namespace: 'shop/eu',
    name: 'web',
    intervalMs: 0,
    limit: 0,
    queryOffsetMs: 0,
    labels: {},
    rules: [
      { alert: 'Panic', expr: '{topic="shop"} |= "panic"', forMs: 0, keepFiringForMs: 0, labels: {}, annotations: {} },
    ],
  },
];

const read = (content: string): unknown => readRuleFile('etc/rules.yaml', Buffer.from(content));

test('reads all that a rule file has, and writes it so that it reads the same', () => {
  expect(read(text)).toEqual(groups);
  const written = ruleFileText(groups);
  expect(written).toContain('interval: 1m30s');
  expect(written).toContain('quiet: "no"');
  expect(read(written)).toEqual(groups);
});

test.each(Object.entries(savedForms))('%s', (_, save) => {
  expect(readRuleFile('rules.yaml', save(text))).toEqual(groups);
});

test.each([
  [
    '- alert: ManyErrors',
    '- record: app:errors',
    '9: group "web", rule "app:errors": record: a recording rule cannot have',
  ],
  ['for: 10m', 'for: 10', '13: group "web", rule "ManyErrors": for: "10" has no unit'],
  ['for: 10m', 'fro: 10m', '13: group "web", rule "ManyErrors": fro: is unknown; did you mean for?'],
  [
    'for: 10m',
    'severity: page',
    '13: group "web", rule "ManyErrors": severity: is unknown here; it belongs under "labels"',
  ],
  ['limit: 20', 'source_tenants: [a]', '4: group "web": source_tenants: is unknown here; name the topics'],
  ['1m30s', '5ms', '3: group "web": interval: "5ms" is below the minimum of 1s'],
  ['> 0.5', '> > 0.5', '10: group "web", rule "ManyErrors": expr: Line 2, column 5 of the query'],
  ['|= "error"', '|~ "("', '10: group "web", rule "ManyErrors": expr: Line 1'],
  ['humanize', 'humanise', '22: group "web", rule "ManyErrors": annotations.summary: The template function humanise'],
  [
    'page: true',
    'page: {{ $value }}',
    '17: group "web", rule "ManyErrors": labels.page: YAML takes a text that begins with {',
  ],
  [`'{topic="shop"} |= "panic"'`, '{topic="shop"} |= "panic"', '30: this is neither YAML nor JSON: '],
  ['for: 0s', 'for: 1m', '31: group "web", rule "Panic": for: a log query fires at once'],
  ['- alert: Panic', '- alert:', '28: group "web", rule 1: a rule needs a name'],
  ['namespace: shop/eu', 'namespace: rules', '26: group "web": an earlier group has this name'],
  ['namespace: shop/eu', 'kind: AlertingRule', '24: kind: is unknown here; this is a resource of Kubernetes'],
])('%s as %s is refused', (right, wrong, message) => {
  expect(() => read(text.replace(right, wrong))).toThrow(`etc/rules.yaml:${message}`);
});

test('a file without groups is refused', () => {
  expect(() => read('# soon\n')).toThrow('etc/rules.yaml has no rules');
});
