import { describe, expect, test } from 'vitest';
import { canonicalJson, parsePipeline } from '../../../src/server/pipelines/schema.js';

const base = { name: 'web', topic: 'web', files: '/var/log/*.log' };
const { files: _, ...named } = base;
const place = { directory: '/etc/a[1]', home: '/home/me' };

test('short forms mean the same as long ones', () => {
  const short = parsePipeline({
    ...base,
    labels: { b: '2', a: 1 },
    multiline: 'Java',
    parser: 'nginx',
    time: 'time_local',
  });
  const long = parsePipeline({
    time: { field: 'time_local' },
    parser: { nginx: 'combined' },
    multiline: { timeout: '1000ms', preset: 'java' },
    labels: { a: '1', b: '2' },
    ...named,
    files: { start: 'beginning', exclude: [], paths: ['/var/log/../log/*.log'] },
  });
  expect(short).toEqual({
    ...named,
    labels: { a: '1', b: '2' },
    source: { type: 'files', paths: ['/var/log/*.log'], exclude: [], start: 'beginning' },
    multiline: { preset: 'java', timeoutMs: 1000 },
    parser: { type: 'nginx', format: 'combined' },
    time: { field: 'time_local' },
  });
  expect(canonicalJson(long)).toBe(canonicalJson(short));
  expect(canonicalJson(parsePipeline({ ...base, topic: 'other' }))).not.toBe(canonicalJson(parsePipeline(base)));
});

test('each source and parser has its options', () => {
  const include = { env: { log_type: 'ng*' }, names: 'shop' };
  expect(parsePipeline({ ...named, containers: { include, paths: '/a/*', encoding: 'GBK' } }).source).toEqual({
    type: 'containers',
    include: { env: { log_type: 'ng*' }, names: ['shop'] },
    exclude: {},
    paths: ['/a/*'],
    excludePaths: [],
    encoding: 'gbk',
  });
  expect(parsePipeline({ ...named, syslog: { listen: 5514, udp: 'no', timeZone: 'UTC' } }).source).toEqual({
    type: 'syslog',
    listen: '127.0.0.1:5514',
    udp: false,
    timeZone: 'UTC',
  });
  expect(parsePipeline({ ...base, parser: { csv: { columns: ['a', 'b'], delimiter: 'tab' } } }).parser).toEqual({
    type: 'csv',
    columns: ['a', 'b'],
    delimiter: '\t',
  });
});

test('local paths begin at the configuration, whose directory is no glob', () => {
  const files = { paths: ['logs/*.log', '~/x.log'], exclude: ['*.gz', '**/old/', 'logs/debug.log'] };
  expect(parsePipeline({ ...base, files, parser: { module: 'p.mjs' } }, place)).toMatchObject({
    source: {
      paths: ['/etc/a\\[1\\]/logs/*.log', '/home/me/x.log'],
      exclude: ['/**/*.gz', '/**/old/**', '/etc/a\\[1\\]/logs/debug.log'],
    },
    parser: { path: '/etc/a[1]/p.mjs' },
  });
});

describe('is refused, with the field and the fix', () => {
  test.each<[unknown, RegExp]>([
    [{ ...base, parsr: 'json' }, /^parsr: is unknown; did you mean parser\?/],
    [{ ...base, exclude: '*.gz' }, /^exclude: .*put it under "files"/],
    [JSON.parse('{"__proto__": {}}'), /^__proto__: is unknown/],
    [{ ...base, '\u001b[2J': 1 }, /^\\x1b\[2J: is unknown/],
    [named, /needs a source/],
    [{ ...base, syslog: 514 }, /^syslog: this pipeline has the source "files"/],
    [{ ...base, topic: undefined }, /needs a "topic"/],
    [{ ...base, topic: 'a b' }, /^topic: is not the name of a topic/],
    [{ ...base, topic: 'logboom.losses' }, /^topic: .*system topics/],
    [{ ...base, name: '../x' }, /^name: "..\/x" is not a name/],
    [{ ...base, labels: { file: 'x' } }, /^labels.file: is set by the agent/],
    [{ ...base, files: [] }, /^files: names no file/],
    [{ ...base, files: ['/a', 'b.log'] }, /^files\[1\]: "b.log" is not an absolute path/],
    [{ ...base, files: '/var/log/' }, /is a directory/],
    [{ ...base, files: { paths: '/a', encoding: 'utf-9' } }, /^files.encoding: "utf-9" is not a known encoding/],
    [{ ...base, multiline: { preset: 'java', start: '^a' } }, /^multiline: needs either/],
    [{ ...base, multiline: { preset: 'java', timeout: 5 } }, /^multiline.timeout: 5 has no unit/],
    [{ ...base, multiline: { start: '(' } }, /^multiline/],
    [{ ...base, parser: 'jsno' }, /did you mean json\?/],
    [{ ...base, parser: { regex: '(?<a' } }, /^parser/],
    [{ ...base, parser: { module: '/p.mjs' } }, /^parser: .*never from the server/],
    [{ ...base, time: 'ts' }, /^time: needs a "parser"/],
    [{ ...base, parser: 'json', time: { field: 'ts', zone: 'Mars/Olympus' } }, /^time.zone: /],
    [{ ...named, syslog: 514, parser: 'json' }, /^parser: is for files and containers/],
    [{ ...named, lumberjack: { listen: 5044, udp: true } }, /^lumberjack.udp: is only for syslog/],
    [{ ...named, containers: { env: { a: 'b' } } }, /^containers.env: .*under "include"/],
    [{ ...named, containers: { encoding: 'gbk' } }, /^containers.encoding: needs "paths"/],
    [{ ...base, files: Array.from({ length: 1001 }, () => '/a') }, /more than 1000 items/],
  ])('%#', (value, message) => {
    expect(() => parsePipeline(value)).toThrow(
      expect.objectContaining({ reason: 'CONFIGURATION_INVALID', message: expect.stringMatching(message) as string }),
    );
  });
});
