/** Which locations `export.allowedLocations` lets through. Nothing is opened here. */
import { expect, test } from 'vitest';
import { loadConfiguration } from '../../../src/server/config/index.js';
import { parseLocation, requireAllowed } from '../../../src/services/export/locations/allowed.js';

const options = '?endpoint=http://127.0.0.1:9000&region=here';
const entries = ['/srv/logs', `s3://bucket/logs${options}`, 's3://whole'].map(parseLocation);
const inBucket = { kind: 's3', bucket: 'bucket', endpoint: 'http://127.0.0.1:9000', region: 'here', pathStyle: true };

test.each([
  ['/srv/logs', { kind: 'file', directory: '/srv/logs' }],
  ['/srv/logs/a/../b/', { kind: 'file', directory: '/srv/logs/b' }],
  ['file:///srv/logs/a%20b', { kind: 'file', directory: '/srv/logs/a b' }],
  ['s3://bucket/logs/a', { ...inBucket, prefix: 'logs/a' }],
  [`s3://bucket/logs/a${options}`, { ...inBucket, prefix: 'logs/a' }],
  ['s3://whole/a', { kind: 's3', bucket: 'whole', prefix: 'a', pathStyle: false }],
])('%s is allowed', (text, location) => {
  expect(requireAllowed(text, entries).location).toEqual(location);
});

test.each([
  '/srv',
  '/srv/logs-old',
  '/srv/logs/..',
  '/srv/logs/a/../../other',
  'file:///srv/logs/%2e%2e/other',
  'file:///srv/logs/..%2fother',
  '/bucket/logs',
  's3://srv/logs',
  's3://bucket',
  's3://bucket/logs-old',
  's3://bucket/logs/../other',
  's3://bucket/logs/%2e%2e/other',
  's3://whole2/a',
  's3://whole.other/a',
  's3://whole/a?endpoint=http://127.0.0.1:9001',
  's3://whole/a?path-style=true',
  's3://bucket/logs/a?endpoint=http://127.0.0.1:9001&region=here',
  's3://bucket/logs/a?endpoint=http://127.0.0.1:9000&region=there',
])('%s is outside', (text) => {
  expect(() => requireAllowed(text, entries)).toThrow(
    expect.objectContaining({ reason: 'EXPORT_LOCATION_NOT_ALLOWED' }),
  );
});

test.each([
  '',
  'srv/logs',
  'http://bucket/logs',
  'file://other/srv/logs',
  'file:///srv/logs/%00',
  '/srv/logs/a\nb',
  's3://key:secret@bucket/logs',
  's3://bucket:9001/logs',
  's3://bucket/logs/..%2fother',
  's3://bucket/logs?profile=other',
])('%j is no location', (text) => {
  expect(() => requireAllowed(text, entries)).toThrow(expect.objectContaining({ reason: 'INVALID_ARGUMENT' }));
});

test('nothing is allowed by default, and the setting takes no relative path', () => {
  expect(loadConfiguration({ flags: [] }).configuration.export.allowedLocations).toEqual([]);
  expect(() => requireAllowed('/srv/logs', [])).toThrow(/export.allowedLocations is empty/);
  expect(() => loadConfiguration({ flags: ['--export-allowed-locations=logs'] })).toThrow(/relative path/);
});
