import { expect, onTestFinished, test, vi } from 'vitest';
import { isLogboomError } from '../../../../src/lib/base/errors.js';
import { parseLocalTime } from '../../../../src/cli/common/context.js';
import { readStartOf } from '../../../../src/services/protocols/http/records/read-query.js';
import { requestedTimeOf } from '../../../../src/services/protocols/http/search/time-range.js';
import { UrlParameters } from '../../../../src/services/protocols/http/server/query.js';

const nowMs = Date.parse('2026-01-31T14:00:00Z');
const queryOf = (since: string): UrlParameters<string> => new UrlParameters(new URLSearchParams({ since }));

/** Answers the day of the month and the time in UTC. */
function outcome(parse: () => unknown): string {
  try {
    const ms = parse();
    return typeof ms === 'number' ? new Date(ms).toISOString().replace(/^2026-01-(.*):00\.000Z$/, '$1') : 'refused';
  } catch (error) {
    if (isLogboomError(error, 'INVALID_ARGUMENT')) return 'refused';
    throw error;
  }
}

test.each([
  ['2026-01-31T12:00:00', '31T03:00', '31T12:00', 'refused'],
  ['2026-01-31T12:00:00+01:00', '31T11:00', '31T11:00', '31T11:00'],
  ['2026-01-31', '31T00:00', '31T00:00', '31T00:00'],
  ['2026-01-30T23:59:60Z', '31T00:00', '31T00:00', '31T00:00'],
  ['2026-01-31 12:00:00 +0000 UTC m=+0.5', '31T12:00', '31T12:00', '31T12:00'],
  ['1h30m', '31T12:30', '31T12:30', '31T12:30'],
  ['1 min 1200 s', '31T13:39', '31T13:39', '31T13:39'],
  ['now-1h', '31T13:00', '31T13:00', '31T13:00'],
  ['today', '30T15:00', '31T00:00', 'refused'],
  ['yesterday 18:00', '30T09:00', '30T18:00', 'refused'],
  ['1769860800', '31T12:00', 'refused', 'refused'],
  ['0', 'refused', '31T14:00', 'refused'],
  [' 0', 'refused', '31T14:00', '31T14:00'],
  ['2026-02-30', 'refused', 'refused', 'refused'],
])('%j is %s for a command in Tokyo, %s for a search and %s for a read', (text, command, search, read) => {
  vi.stubEnv('TZ', 'Asia/Tokyo');
  onTestFinished(() => void vi.unstubAllEnvs());
  expect({
    command: outcome(() => parseLocalTime(text, nowMs)),
    search: outcome(() => Number(requestedTimeOf(queryOf(text), nowMs).fields.startUnixNanos?.slice(0, -6))),
    read: outcome(() => readStartOf(queryOf(text), nowMs).sinceUnixMs),
  }).toEqual({ command, search, read });
});

test.each([
  ['2026-01-31T12:00:00.123456789Z', '1769860800123456789', false],
  ['1969-12-31T23:59:59.999999999Z', '-1', false],
  ['12:00', '1769860800000000000', true],
])('a search takes %s to the nanosecond', (text, startUnixNanos, isRelative) => {
  expect(requestedTimeOf(queryOf(text), nowMs)).toEqual({ fields: { startUnixNanos }, isRelative });
});

test.each([
  ['2026-01-31T12:00:00', /this one .*zone/],
  ['2026-02-30', /has no day 30/],
  ['1769860800', /use since_unix_ms/],
])('a read names what is wrong with %s', (text, cause) => {
  expect(() => readStartOf(queryOf(text), nowMs)).toThrow(cause);
});
