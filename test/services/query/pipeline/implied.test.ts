import { describe, expect, it } from 'vitest';
import { inLokiMode } from '../../../../src/services/query/common/loki-mode.js';
import type { Values } from './records.js';
import { labelsOf, pipelineOf, run } from './records.js';

describe('service_name', () => {
  it.each<[string, Values, Values?]>([
    ['cart', { job: 'all', container: 'main', app: 'cart' }],
    ['main', { job: 'all', container: 'main' }],
    ['own', { app: 'cart', service_name: 'own' }],
    ['attribute', { app: 'cart' }, { service_name: 'attribute' }],
    ['unknown_service', { host: 'a' }, { app: 'no label' }],
  ])('is %s for %j', (service, labels, attributes = {}) => {
    expect(run(`{service_name="${service}"}`, '', labels, attributes)?.label('service_name')).toBe(service);
  });

  it.each<[string, Values]>([
    ['{} |= "service_name" or "1"', {}],
    ['{} | service_name!=""', { service_name: 'cart' }],
    ['{} | line_format "{{.service_name}}"', { service_name: 'cart' }],
    [inLokiMode('{}'), { service_name: 'cart' }],
    ['{}\r\n# as in Loki\r\n', { service_name: 'cart' }],
    [inLokiMode('{} | drop service_name'), {}],
    ['{} | logfmt | service_name="line"', { service_name: 'line' }],
    ['{service_name="cart"} | logfmt', { service_name: 'cart', service_name_extracted: 'line' }],
    ['{} | logfmt | service_name_extracted="line"', { service_name: 'cart', service_name_extracted: 'line' }],
    ['{} | label_format service_name="set" | logfmt', { service_name: 'set' }],
  ])('in %j', (query, expected) => {
    expect(labelsOf(run(query, 'service_name=line', { app: 'cart' }))).toEqual({ app: 'cart', ...expected });
  });

  it('is decided by the labels of a source', () => {
    const judge = (query: string): string => pipelineOf(query).judge(new Map([['app', 'cart']]), () => false);
    expect(['{service_name="cart"}', '{service_name="x"}', '| json | service_name="x"'].map(judge)).toEqual([
      'all',
      'none',
      'some',
    ]);
  });
});

describe("Loki's names for the fields of OTLP", () => {
  it.each<[string, string, Values]>([
    ['severity_text', 'ERROR', { level: 'ERROR' }],
    ['severity_text', 'ERROR', { level: 'own', otel_level: 'ERROR' }],
    ['observed_timestamp', '17', { observed_time_unix_nano: '17' }],
    ['team', 'red', { scope_name: 'library', scope_team: 'red' }],
    ['team', 'own', { scope_name: 'library', scope_team: 'red', team: 'own' }],
    ['team', '', { scope_team: 'not of OTLP' }],
    ['name', '', { scope_name: 'library' }],
    ['__error__', '', { scope_name: 'library', scope___error__: 'x' }],
  ])('%s is %j for %j', (name, value, attributes) => {
    expect(run(`| ${name}="${value}"`, '', {}, attributes)?.label(name)).toBe(value);
  });

  it('let a block pass that has a required field only in its scope', () => {
    const mayMatch = (name: string): boolean =>
      pipelineOf('{team="red"}').mayMatch({
        mayMeet: ({ fields }) => fields.every((field) => field.name === name),
        mayHaveAttribute: (other) => other === name,
      });
    expect(['team', 'scope_team', 'other'].map(mayMatch)).toEqual([true, true, false]);
  });
});
