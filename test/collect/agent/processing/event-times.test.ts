import { beforeEach, expect, test, vi } from 'vitest';
import type { TopicTime } from '../../../../src/collect/agent/common/source.js';
import { loadProcessor } from '../../../../src/collect/agent/processing/load-processor.js';
import { parsePipeline } from '../../../../src/server/pipelines/schema.js';
import { Collected, containerTime, defaults, linesOf, nanosOf, piece, processed, push } from './support.js';

const six = nanosOf('2021-03-04T06:00:00Z');
const marked = (text: string): unknown => expect.stringContaining(text);
const berlin = { mode: 'auto', zone: 'Europe/Berlin' };
const topic = { time: 'auto', timeZone: 'Europe/Berlin' };

// A time without a zone is local, and these cases are written for UTC.
beforeEach(() => void vi.stubEnv('TZ', 'UTC'));

test.each<[object, string, unknown[], TopicTime?]>([
  [{}, '2021-03-04T06:00:00Z up', [undefined]],
  [{ time: berlin }, 'banner\n2021-03-04 07:00:00 failed\n\tat A.b', [undefined, six, six]],
  [{ time: berlin }, 'Mar  4 07:00:00 gate sshd: up', [six]],
  [{ time: berlin, parser: 'syslog' }, 'Mar  4 07:00:00 gate sshd: up', [six]],
  [{ parser: 'syslog' }, 'Feb 29 07:00:00 gate sshd: up', [nanosOf('2020-02-29T06:00:00Z')], topic],
  [{ time: berlin }, '04/03/2021 07:00:00 up', [marked('ambiguous')]],
  [{ time: berlin }, '28/02/2021 07:00:00 a\n04/03/2021 07:00:00 b', [nanosOf('2021-02-28T06:00:00Z'), six]],
  [{ time: 'auto', parser: 'json' }, '{"ts":1614837600}\n{"ts":0}\n{"a":1}', [six, marked('1980'), undefined]],
  [{ time: 'auto', parser: 'csv' }, 'id,Event Time\n1,1614837600\n2,soon', [six, marked('soon')]],
  [{ parser: 'csv' }, '#Fields: date time c-ip\n2021-03-04 06:00:00 ::1', [undefined, six], topic],
  [
    { time: 't', parser: 'json' },
    '{"t":{"$date":"2021-03-04T06:00:00Z"}}\n{"t":"/Date(1614837600000)/"}\n{"t":12}',
    [six, six, marked('1980')],
  ],
  [{ time: { ...berlin, mode: 'mdy', field: 'at' }, parser: 'logfmt' }, 'at="3/4/2021 7:00:00 AM"', [six]],
  [{}, '2021-03-04 07:00:00 failed\n\tat A.b', [six, six], topic],
  [{ time: { zone: 'UTC' } }, '2021-03-04 06:00:00 up', [six], topic],
  [{ time: 'at', parser: 'json' }, '{"ts":1,"at":"2021-03-04 07:00:00"}', [six], topic],
  [{ time: 'auto', parser: 'csv' }, 'seen,text\n2021-03-04T06:00:00Z,x\n-,y', [six, undefined]],
  [{ time: 'ymd', parser: 'json' }, '{"ts":1714837600,"ymd":"2021-03-04T06:00:00Z"}', [six]],
  [{ time: 'none', parser: 'logfmt' }, 'none=1614837600\nts=1614837600', [six, undefined]],
  [{ time: 'auto', parser: 'logfmt' }, 'auto=1 ts=1614837600', [six]],
  [{ time: berlin, parser: 'csv' }, '#Fields: date time c-ip\n2021-03-04 06:00:00 ::1', [undefined, six]],
  [{ time: 'auto' }, 'warn: the disk is slow {"ms":9,"timestamp":"2021-03-04T06:00:00Z"}', [six]],
  [
    { time: 'auto' },
    "event='slow disk' timestamp='2021-03-04T06:00:00Z'\nevent='up' timestamp='2021-03-04 06:00:00'",
    [six, six],
  ],
  [
    { time: 'auto' },
    'ERROR 2020-01-01 00:00:00 a\n INFO 2021-03-04 06:00:00,000 b',
    [nanosOf('2020-01-01T00:00:00Z'), six],
  ],
  [{ time: 'auto' }, ' WARN [main] 2021-03-04 06:00:00 a\n  info: 2020-01-01 00:00:00', [six, six]],
  [{ time: 'auto' }, 'note,created,time\n"a,b",2020-01-01 00:00:00,2021-03-04 06:00:00', [undefined, six]],
  [{ time: 'auto' }, 'seen;time\n2021-03-04 06:00:00;12', [undefined, six]],
  [{ time: 'auto' }, '2021-03-04\u00a006:00:00Z up', [six]],
  [{ time: { field: 'at', layout: 'syslog' }, parser: 'json' }, '{"at":"Mar  4 06:00:00"}', [six]],
  [{ time: 'at', parser: 'json' }, '{"at":"Mar  4 06:00:00"}', [six]],
  [{ time: { field: 'at', zone: 'Asia/Manila' }, parser: 'json' }, '{"at":"2021-03-04 14:00:00 PST"}', [six]],
  [{ time: { field: 'at', zone: 'Asia/Shanghai' }, parser: 'json' }, '{"at":"2021-03-04 14:00:00 CST"}', [six]],
  [{ time: { ...berlin, zone: 'Asia/Manila' }, parser: 'syslog' }, 'Mar  4 14:00:00 PST gate sshd: up', [six]],
  [
    { time: { field: 'at', layout: '%F %T %Z' }, parser: 'json' },
    '{"at":"2021-03-04 14:00:00 SGT"}\n{"at":"2021-03-04 14:00:00 CST"}\n{"at":"2021-03-04 14:00:00 XYT"}',
    [six, marked('CST is ambiguous'), marked('XYT is unknown')],
  ],
  [{ time: { field: 'at_utc', zone: 'Europe/Berlin' }, parser: 'json' }, '{"at_utc":"2021-03-04 06:00:00"}', [six]],
  [{ time: berlin }, '#Fields: date time c-ip\n2021-03-04 06:00:00 ::1', [undefined, six]],
  [{ time: 'auto' }, '2021-03-04 06:00:00 rows:\n7 | 2019-01-01 00:00:00\nend', [six, marked('message'), six]],
  [{ time: 'auto' }, '1,2020-01-01 00:00:00,ERROR\n2,2021-03-04 06:00:00,open', [nanosOf('2020-01-01T00:00:00Z'), six]],
  [{ time: 'none' }, '2021-03-04 07:00:00 up', [undefined], topic],
])('%j reads %j, with a restart before each line', async (parsing, text, expected, topicTime) => {
  const create = await loadProcessor(parsePipeline({ name: 'a', topic: 'a', files: '/a', ...parsing }));
  const out = Object.assign(new Collected(), { topicTime });
  let processor = create(defaults);
  processor.beginFile();
  for (const line of linesOf(text)) {
    processor = create({ ...defaults, state: processor.state() });
    processor.setWrittenMs(Date.UTC(2021, 5));
    push(processor, line, out);
  }
  expect(out.records.map(({ fields, timeNanos }) => fields['parse_error'] ?? timeNanos)).toEqual(expected);
  expect(out.losses).toHaveLength(expected.filter((each) => typeof each === 'object').length);
});

test.each<[object, (clock: string) => string]>([
  [{ time: berlin }, (clock) => `2020-10-25 ${clock} up`],
  [{ time: berlin, parser: { csv: { columns: ['time', 'text'] } } }, (clock) => `2020-10-25 ${clock},up`],
  [{ time: berlin, parser: 'syslog' }, (clock) => `Oct 25 ${clock} gate sshd: up`],
  [{ time: { field: 'at', zone: berlin.zone }, parser: 'json' }, (clock) => `{"at":"2020-10-25 ${clock}"}`],
  [{ time: { field: 'at', layout: '%j %T', zone: berlin.zone }, parser: 'logfmt' }, (clock) => `at="299 ${clock}"`],
])('%j follows the hour that clocks show twice, with a restart before each line', async (parsing, lineAt) => {
  const create = await loadProcessor(parsePipeline({ name: 'a', topic: 'a', files: '/a', ...parsing }));
  const read = (...clocks: string[]): string[] => {
    const out = new Collected();
    let processor = create(defaults);
    processor.beginFile();
    for (const line of linesOf(clocks.map(lineAt).join('\n'))) {
      processor = create({ ...defaults, state: processor.state() });
      processor.setWrittenMs(Date.UTC(2020, 11));
      push(processor, line, out);
    }
    return out.records.map(
      ({ timeNanos, fields }) =>
        new Date(Number(timeNanos) / 1e6).toISOString().slice(0, 16) + ('parse_error' in fields ? '?' : ''),
    );
  };
  expect(read('01:50:00', '02:30:00', '02:01:00')).toEqual([
    '2020-10-24T23:50',
    '2020-10-25T00:30',
    '2020-10-25T01:01',
  ]);
  expect(read('02:10:00', '02:20:00')).toEqual(['2020-10-25T00:10?', '2020-10-25T00:20?']);
});

test("the runtime's time wins over an inherited one and over a date in the message, and shows the zone", async () => {
  const lines = [
    '2026-01-31T11:59:58Z INFO up',
    'GET /cart 500',
    'Last-Modified: Tue, 15 Nov 2016 08:12:31 GMT',
    '2019-01-01 00:00:00 | 7',
    '2026-01-31 17:30:04 INFO written in India',
  ];
  const content = lines.map((line, second) => piece('cri', 'stdout', `${line}\n`, second)).join('');
  const pipeline = parsePipeline({ name: 'a', topic: 'a', files: '/a', time: 'auto' });
  const { records, losses } = await processed(pipeline, content, { format: 'cri' });
  expect(records.map(({ timeNanos }) => timeNanos)).toEqual([
    nanosOf('2026-01-31T11:59:58Z'),
    ...[1, 2, 3].map(containerTime),
    nanosOf('2026-01-31T12:00:04Z'),
  ]);
  expect(losses).toEqual([]);
});

test.each([
  ['1975-03-04T06:00:00Z', true],
  ['2130-03-04T06:00:00Z', true],
  ['1970-01-01T00:00:09Z', true],
  ['163144800', false],
])('the named time %s is marked, and used: %s', async (at, isUsed) => {
  const pipeline = parsePipeline({ name: 'a', topic: 'a', files: '/a', parser: 'json', time: 'at' });
  expect((await processed(pipeline, JSON.stringify({ at }))).records).toMatchObject([
    { timeNanos: isUsed ? nanosOf(at) : undefined, fields: { parse_error: marked("writer's clock") } },
  ]);
});

test.each([
  [{ time: 'auto' }, '%s up'],
  [{ parser: 'syslog' }, '%s gate sshd: up'],
  [{ time: { field: 'at', layout: 'syslog' }, parser: 'json' }, '{"at":"%s"}'],
])('%j marks the line at which dates without a year jump back', async (parsing, form) => {
  const processor = (await loadProcessor(parsePipeline({ name: 'a', topic: 'a', files: '/a', ...parsing })))(defaults);
  const lines = ['May 30', 'Jun 10', 'Jun 11'].map((day) => form.replace('%s', `${day} 06:00:00`));
  const out = new Collected();
  processor.setWrittenMs(Date.UTC(2020, 5));
  for (const line of linesOf(lines.join('\n'))) push(processor, line, out);
  expect(out.records.map(({ fields }) => fields['parse_error'])).toEqual([undefined, marked('a year late'), undefined]);
});
