import { describe, expect, it } from 'vitest';
import { inLokiMode } from '../../../../src/services/query/common/modes.js';
import type { Values } from './records.js';
import { labelsOf, pipelineOf, run } from './records.js';

describe('service_name in Loki mode', () => {
  it.each<[string, Values, Values?]>([
    ['cart', { job: 'all', container: 'main', app: 'cart' }],
    ['main', { job: 'all', container: 'main' }],
    ['own', { app: 'cart', service_name: 'own' }],
    ['attribute', { app: 'cart' }, { service_name: 'attribute' }],
    ['unknown_service', { host: 'a' }, { app: 'no label' }],
  ])('is %s for %j', (service, labels, attributes = {}) => {
    expect(run(inLokiMode(`{service_name="${service}"}`), '', labels, attributes)?.label('service_name')).toBe(service);
  });

  it.each<[string, Values]>([
    ['{} | service_name!=""', { service_name: 'cart' }],
    ['{} | line_format "{{.service_name}}"', { service_name: 'cart' }],
    ['{}', { service_name: 'cart' }],
    ['{} | drop service_name', {}],
    ['{} | logfmt | service_name="line"', { service_name: 'line' }],
    ['{service_name="cart"} | logfmt', { service_name: 'cart', service_name_extracted: 'line' }],
    ['{} | logfmt | service_name_extracted="line"', { service_name: 'cart', service_name_extracted: 'line' }],
    ['{} | label_format service_name="set" | logfmt', { service_name: 'set' }],
  ])('in %j', (query, expected) => {
    expect(labelsOf(run(inLokiMode(query), 'service_name=line', { app: 'cart' }))).toEqual({
      app: 'cart',
      ...expected,
    });
  });

  it('is there also where lines end in CR LF', () => {
    expect(run('{}\r\n# as in Loki\r\n', '', { app: 'cart' })?.label('service_name')).toBe('cart');
  });

  it('is decided by the labels of a source', () => {
    const judge = (query: string): string =>
      pipelineOf(inLokiMode(query)).judge(new Map([['app', 'cart']]), () => false);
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
    expect(run(inLokiMode(`| ${name}="${value}"`), '', {}, attributes)?.label(name)).toBe(value);
  });

  it('let a block pass that has a required field only in its scope', () => {
    const [plain, scoped] = ['team', 'scope_team'].map((name) => ({ type: 'stored', name, value: 'red' }));
    expect(pipelineOf(inLokiMode('{team="red"}')).requirements.condition).toEqual({
      type: 'any',
      parts: [plain, { type: 'all', parts: [scoped, { type: 'attribute', name: 'scope_team' }] }],
    });
  });
});

describe('outside Loki mode', () => {
  const attributes = { level: 'ERROR', observed_time_unix_nano: '17', scope_name: 'library', scope_team: 'red' };

  it.each(['service_name', 'severity_text', 'observed_timestamp', 'team'])('%s is only what is stored', (name) => {
    const labels = { app: 'cart' };
    expect(labelsOf(run(`{${name}=""}`, '', labels, attributes))).toEqual({ ...labels, ...attributes });
    expect(run(`| json | ${name}!=""`, '{"a":1}', labels, attributes)).toBeUndefined();
    expect(run(`{${name}=""} | logfmt`, `${name}=line`, labels, attributes)?.label(name)).toBe('line');

    const judge = (query: string): string =>
      pipelineOf(query).judge(new Map([['app', 'cart']]), (it) => it in attributes);
    expect([`{${name}=""}`, `{${name}!=""}`].map(judge)).toEqual(['all', 'none']);
  });

  it.each(['service_name', 'severity_text', 'team'])('the index skips a block that does not store %s', (name) => {
    expect(pipelineOf(`{${name}="red"}`).requirements.condition).toEqual({ type: 'stored', name, value: 'red' });
  });
});
