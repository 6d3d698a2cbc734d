import { expect, it } from 'vitest';
import { labelName } from '../../../../src/services/query/common/records.js';
import { detectLevel } from '../../../../src/services/query/pipeline/detected-level.js';
import { recordOf } from './records.js';

const flattened = (value: unknown, name = ''): [string, string][] =>
  typeof value === 'object'
    ? Object.entries(value!).flatMap(([key, each]) => flattened(each, name ? `${name}.${key}` : key))
    : [[labelName(name), `${value as string}`]];

it.each<[string, string, object]>([
  ['pino', 'error', { level: 50 }],
  ['bunyan', 'info', { req: { level: 'error' }, list: [{ level: 60 }], level: 30 }],
  ['zap', 'critical', { level: 'dpanic' }],
  ['zap in development', 'warn', { L: 'WARN' }],
  ['slog', 'error', { severity: 'info', level: 'ERROR+2' }],
  ['Serilog', 'trace', { '@t': 'x', '@l': 'Verbose' }],
  ['Serilog without a level', 'info', { '@t': 'x' }],
  ['Monolog', 'warn', { context: { level: 'info' }, level: 300 }],
  ['Python', 'warn', { levelno: 30 }],
  ['Python by name', 'info', { level: 20, levelname: 'INFO' }],
  ['Python by its fields', 'error', { level: 40, lineno: 7 }],
  ['loguru', 'info', { record: { level: { name: 'SUCCESS', no: 25 } } }],
  ['ECS', 'warn', { event: { severity: 7 }, log: { origin: { line: 1 }, level: 'warn' } }],
  ['journald', 'error', { PRIORITY: '3' }],
  ['GELF', 'warn', { level: 4, version: '1.1' }],
  ['Windows', 'info', { Level: 4, ProviderName: 'Disk' }],
  ['.NET', 'error', { LogLevel: 4, Category: 'Shop' }],
  ['OTLP', 'error', { level: 'Fehler', severityNumber: 18 }],
  ['Google Cloud', 'warn', { severity: 400 }],
  ['logback', 'error', { level_value: 40000 }],
  ['MongoDB', 'warn', { s: 'W', ctx: 'conn1' }],
  ['PostgreSQL', 'info', { error_severity: 'LOG' }],
  ['a game', 'debug', { level: 3, priority: 1, s: 'E', l: 'W', player: { level: 50 } }],
])('%s gives %s in a line, behind a prefix, in a string and as attributes', (_, level, fields) => {
  const msg = 'no DEBUG build';
  const line = JSON.stringify({ msg, ...fields });
  const lines = [
    line,
    JSON.stringify({ msg, ...fields }, null, 2),
    `2026-03-14T06:00:00Z stdout F ${line}`,
    JSON.stringify({ log: line }),
  ];
  const records = [...lines.map((each) => recordOf(each)), recordOf(msg, {}, Object.fromEntries(flattened(fields)))];
  expect(records.map(detectLevel)).toEqual(records.map(() => level));
});

it.each([
  ['error', 'E0314 06:00:00.000001       1 node.go:12] no INFO'],
  ['warn', 'Mar 14 06:00:00 box kubelet[7]: W0314 06:00:00.000001 1 a.go:1] error'],
  ['info', 'I20260314 06:00:00.000001 1 a.cc:1] error'],
  ['info', '{"log":"I0314 06:00:00.000001 1 a.go:1] error"}'],
  ['info', '2026-03-14T06:00:00.000Z\tinfo\tmain.go:9\tERROR gone\t{"level": "debug"}'],
  ['error', '\u001b[31mERRO\u001b[0m[0000] no info'],
  ['warn', 'time="06:00" old_level=debug level=warning msg="ERROR"'],
  ['error', 'time=1 level=50 msg="no info"'],
  ['trace', '[06:00:00 VRB] error'],
  ['error', 'fail: Shop.Cart[0] no info'],
  ['info', '2026-03-14T06:00:00.000Z info: ERROR gone'],
  ['info', '2026-03-14 06:00:00 info got ERROR'],
  ['info', '2026-03-14 06:00:00 [info     ] ERROR gone level=debug'],
  ['info', '2026-03-14 06:00:00,001 - error - INFO - sent'],
  ['warn', '2026-03-14 06:00:00 error reading level=warn'],
  ['warn', 'WARNING:root:error'],
  ['critical', '2026/03/14 06:00:00 [crit] 7#7: SSL error'],
  ['warn', '[Sat Mar 14 06:00:00 2026] [ssl:warn] [pid 7] ERROR'],
  ['info', '2026-03-14 06:00:00 UTC [7] LOG:  SSL error'],
  ['info', '2026-03-14T06:00:00Z 0 [Note] Got an error'],
  ['debug', '03-14 06:00:00.001   812   840 D Radio: error'],
  ['warn', 'W/Radio( 812): error'],
  ['warn', '2026-03-14T06:00:00Z W! error'],
  ['warn', '[W 260314 06:00:00 web:9] error'],
  ['info', '[06:00:00] [main/INFO]: error'],
  ['error', '<3>no info'],
  ['error', JSON.stringify({ log: '06:00:00\tERROR\tno info\n' })],
  ['error', JSON.stringify({ log: '\u001b[31mERROR\u001b[0m no info\n' })],
  ['error', JSON.stringify({ log: 'msg="no info" level="error"\n' })],
  ['error', '[HTTP] ERROR closed'],
  ['error', "{'msg': 'no INFO', 'levelname': 'ERROR'}"],
  ['error', 'ERROR cannot send {"level":30}'],
  ['error', '[trace] ERROR x'],
  ['info', 'alert: INFO x'],
  ['info', 'Mar 14 06:00:00 web alert: [INFO] x'],
  ['trace', '[trace] no ERROR'],
  ['info', '2026-03-14 06:00:00.127 | SUCCESS  | shop:pay:4 - error gone'],
  ['info', '[Nest] 12  - 03/14/2026, 6:00:00 AM     LOG [App] no error'],
  ['error', 'I/O error'],
  ['unknown', 'battery level=50'],
  ['unknown', '10.0.0.1 - - [14/Mar/2026:06:00:00 +0000] "GET /logs?level=error HTTP/1.1" 200 5'],
  ['unknown', 'GET /p?a=1&level=error HTTP/1.1 status=200'],
  ['unknown', 'GET /p?all&tag[]=x&log_level=fatal'],
  ['unknown', 'GET /search?q=disk+error&sort=warning 200'],
  ['unknown', '{"url":"/logs?level=error"}'],
  ['unknown', 'url=/logs?all&level=error'],
  ['unknown', 'GET /p?first+name=x&level=error 200'],
  ['unknown', 'GET /p?ids[]=YWJj==&level=error 200'],
  ['unknown', 'GET /p?caf%C3%A9=1&level=error 200'],
  ['unknown', 'GET /p?filter[level]=error 200'],
  ['unknown', 'GET /p?ids=1,2&level=error 200'],
  ['unknown', 'GET /p?$top=1&level=error 200'],
  ['unknown', 'GET /p?next=/q?level=error 200'],
  ['unknown', '{"url":"/logs?a=1\\u0026level=error"}'],
  ['unknown', 'GET /p?a=1&amp;level=error 200'],
  ['unknown', '{"url":"/logs?a=1\\u0026amp;level=error"}'],
  ['unknown', '10.0.0.1 - - [14/Mar/2026:06:00:00 +0000] "GET /login?error HTTP/1.1" 200 5'],
  ['unknown', 'GET https://shop.example/login;jsessionid=1A?next&error 302'],
  ['unknown', 'GET /@me/café:get?123&error 200'],
  ['warn', '/login?error WARN slow'],
  ['error', '06:00:00 /shop?wsdl {"level":50}'],
  ['error', '06:00:00 ??ERROR the characters before it were lost'],
  ['error', '06:00:00 src/?:ERROR:the file is unknown'],
  ['error', '[2026-03-14 06:00:00][/api?id=1][ERROR] failed'],
  ['error', '06:00:00 ?:ERROR:the file is unknown'],
  ['info', 'url=/p?a+b=1&level=error level=info'],
  ['info', 'msg="GET \\"/p?a=1\\"" level=info'],
  ['warn', 'url=/logs?level=error level=warn'],
  ['warn', '/logs?level=error,warning,slow'],
  ['error', 'time=1&level=error&msg=gone'],
  ['unknown', '06:00:00 I think that all is FINE'],
])('%s is the level of %s', (level, line) => {
  expect(detectLevel(recordOf(line))).toBe(level);
});

it("prefers a logger's number to the priority that journald gave its line", () => {
  const levelOf = (level: string): string => detectLevel(recordOf('', {}, { level, PRIORITY: '6' }));
  expect([levelOf('50'), levelOf('2')]).toEqual(['error', 'info']);
});

it('finds a level behind a long message', () => {
  expect(detectLevel(recordOf(JSON.stringify({ message: 'info '.repeat(5000), level: 400 })))).toBe('error');
});
