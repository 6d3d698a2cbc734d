import { expect, test } from 'vitest';
import { nanosOf, processed } from './support.js';

const line = '192.0.2.1 - a b [31/Jan/2026:13:00:00 +0100] "GET /a?b=c HTTP/1.1" 200 - "-" "curl/8 (x)"';
const noon = nanosOf('2026-01-31T12:00:00Z');
const combined = {
  ...{ remote_addr: '192.0.2.1', remote_user: 'a b', time_local: '31/Jan/2026:13:00:00 +0100' },
  ...{
    request: 'GET /a?b=c HTTP/1.1',
    status: '200',
    body_bytes_sent: '-',
    http_referer: '-',
    http_user_agent: 'curl/8 (x)',
  },
};
const [head, tail] = [
  '$remote_addr - $remote_user [$time_local] "$request" ',
  '$status $body_bytes_sent "$http_referer" "$http_user_agent"',
];
const apache = String.raw`%h %l %u %t \"%r\" %>s %b \"%{Referer}i\" \"%{User-agent}i\"`;

async function parsed(type: 'nginx' | 'apache', format: string, text: string): Promise<[object, bigint | undefined]> {
  const [record] = (await processed({ parser: { type, format } }, text)).records;
  expect(record?.text).toBe(text);
  return [record!.fields, record!.timeNanos];
}

test.each([
  'combined',
  `${head}${tail}\n`,
  `    log_format  main  '${head}' # it's the first half\r\n                      '${tail}';\n`,
  `# ours\nlog_format main escape=default "${head.replaceAll('"', '\\"')}" '${tail}'`,
  `main '${head}${tail}';`,
  `'${head}'\n'${tail}'`,
])('nginx: %j', async (format) => {
  expect(await parsed('nginx', format, line)).toEqual([combined, noon]);
});

test.each([
  'combined',
  apache,
  apache.replaceAll('\\', ''),
  `"${apache}"`,
  `LogFormat "${apache.replace(' %b', ' \\\n%b')}" combined`,
])('Apache: %j', async (format) => {
  expect(await parsed('apache', format, line)).toEqual([{ ...combined, remote_ident: '-' }, noon]);
});

test.each([
  ['"$a" "$b"', String.raw`"\x22caf\xC3\xA9\x5C" "\x16\x03\xFC"`, { a: '"café\\', b: String.raw`\x16\x03\xFC` }],
  [
    `log_format j escape=json '{"a":"$a","n":$status}';`,
    String.raw`{"a":"\",\"n\":1\\\u001B\n","n":200}`,
    { a: '","n":1\\\x1b\n', status: '200' },
  ],
  [`log_format n escape=none '$a\\t\${b}ms';`, 'x\\x41\\\t5ms', { a: 'x\\x41\\', b: '5' }],
  [
    '$upstream_addr $upstream_status $a',
    'a:1, b:2 : c:3 502, 404 : 200 x y',
    { upstream_addr: 'a:1, b:2 : c:3', upstream_status: '502, 404 : 200', a: 'x y' },
  ],
  [
    '$request $status $host$request_uri',
    'GET / HTTP/2.0 200 a/b',
    { request: 'GET / HTTP/2.0', status: '200', host_request_uri: 'a/b' },
  ],
  ['$a $status', 'x y', { parse_error: 'the line does not fit the format at status' }],
  ['[$a]', '[x] y', { a: 'x', parse_error: 'the line has extra text after the end of the format' }],
])('nginx: %s reads %s', async (format, text, fields) => {
  expect(await parsed('nginx', format, text)).toEqual([fields, undefined]);
});

test.each([
  ['nginx', '$time_local $msec $status', '31/Jan/2026:13:00:00 +0100 1769860800.250 200', 250e6],
  ['nginx', '$time_iso8601:$status', '2026-01-31T13:00:00+01:00:200', 0],
  ['apache', '%{%d/%b/%Y %T}t.%{msec_frac}t %{%z}t %s', '31/Jan/2026 13:00:00.250 +0100 200', 250e6],
  ['apache', '%{end:usec}t %400,501{X}o %s', '1769860800000001 - 200', 1000],
  ['apache', 'common', '::1 - - [31/Jan/2026:12:00:00 +0000] "GET /\\" 1 HTTP/1.0" 200 5', 0],
  ['apache', 'vhost_combined', `shop:443 ${line}`, 0],
] as const)('%s: the time of %s', async (type, format, text, nanos) => {
  const [fields, timeNanos] = await parsed(type, format, text);
  expect(fields).toMatchObject({ status: '200' });
  expect(fields).not.toHaveProperty('parse_error');
  expect(timeNanos).toBe(noon + BigInt(nanos));
});

const common = line.slice(0, line.indexOf(' "-"'));
const upstream = '90 0.004 [shop-80] [] 10.0.0.1:80, 10.0.0.2:80 0, 5 0.001, 0.003 502, 200 9f3c';

test.each([
  ['apache', common, { body_bytes_sent: '-' }],
  ['apache', `${line} 90 512`, { request_length: '90', bytes_sent: '512' }],
  ['apache', `shop.example:443 ${line}`, { server_name: 'shop.example', server_port: '443' }],
  ['apache', `198.51.100.2, ${line}`, { remote_addr: '198.51.100.2, 192.0.2.1' }],
  ['nginx', common, { body_bytes_sent: '-' }],
  ['nginx', `${line} "-"`, { http_x_forwarded_for: '-' }],
  ['nginx', `${line} "2001:db8::1, 10.0.0.1"`, { http_x_forwarded_for: '2001:db8::1, 10.0.0.1' }],
  ['nginx', `${line} ${upstream}`, { proxy_upstream_name: 'shop-80', upstream_status: '502, 200', req_id: '9f3c' }],
] as const)('%s recognises the stock format of %s', async (type, text, own) => {
  const { records, losses } = await processed({ parser: { type, format: 'combined' } }, [text, line, text].join('\n'));
  const expected = { fields: { remote_addr: '192.0.2.1', remote_user: 'a b', status: '200', ...own }, timeNanos: noon };
  expect(records).toMatchObject([expected, { fields: combined }, expected]);
  expect(losses).toEqual([]);
});

test.each([
  ['apache', 'combined', `shop.example ${line}`],
  ['apache', 'combined', `Jan 31 13:00:00 web httpd: ${line}`],
  ['apache', 'common', `shop:80 ${common}`],
  ['apache', apache, `shop:80 ${line.replace('192.0.2.1', 'client.example')}`],
  ['apache', 'vhost_combined', line.replace('192.0.2.1', '2001:db8::1')],
  ['nginx', 'combined', `shop:443 ${line}`],
  ['nginx', 'combined', line.replace(' - ', ' - [192.0.2.1] - ')],
] as const)('%s %s shifts no fields of %s', async (type, format, text) => {
  const [fields] = await parsed(type, format, text);
  expect(Object.keys(fields)).toEqual(['parse_error']);
});

test.each(['"shop.example"', '"0.004"', `${upstream} more`])(
  "a site's own field gets no stock name: %s",
  async (own) => {
    const marked = { ...combined, parse_error: 'the line has extra text after the end of the format' };
    expect(await parsed('nginx', 'combined', `${line} ${own}`)).toEqual([marked, noon]);
  },
);
