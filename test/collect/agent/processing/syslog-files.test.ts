import { expect, onTestFinished, test, vi } from 'vitest';
import { nanosOf, processed } from './support.js';

const sshd = { hostname: 'gw1', app: 'sshd', procid: '7' };

test.each([
  ['May  6 08:00:00 gw1 sshd[7]: x', { ...sshd, time: '2026-05-06T06:00:00Z' }],
  ['May 20 08:00:00 gw1 auth.info sshd[7]: x', { ...sshd, time: '2025-05-20T06:00:00Z' }],
  ['2026-05-06T01:00:00.250000-05:00 gw1 sshd[7]: x', { ...sshd, time: '2026-05-06T06:00:00.25Z' }],
  ['May  6 08:00:00 gate exiting on signal 15', { hostname: 'gate', time: '2026-05-06T06:00:00Z' }],
  [
    '<35>1 2026-05-06T06:00:00Z gw1 sshd 7 - [a b="c"] x',
    { ...sshd, time: '2026-05-06T06:00:00Z', level: 'error', facility: 'auth', 'sd.a.b': 'c' },
  ],
  ['1970-01-01T00:00:09Z gw1 sshd[7]: x', { ...sshd, parse_error: expect.stringContaining('before 1980') as string }],
  ['plain text', { parse_error: 'the line has no syslog header' }],
])('%s', async (text, fields) => {
  const now = vi.spyOn(Date, 'now').mockReturnValue(Date.parse('2026-05-07T00:00:00Z'));
  onTestFinished(() => now.mockRestore());
  const { records } = await processed({ parser: { type: 'syslog' }, time: { field: 'time', zone: '+02:00' } }, text);
  expect(records).toMatchObject([{ text, timeNanos: 'time' in fields ? nanosOf(fields.time) : undefined }]);
  expect(records[0]!.fields).toEqual(fields);
});
