/** The receivers of the manual, against mocks that refuse what the services' documents say that they refuse. */
import { readFile, writeFile } from 'node:fs/promises';
import path from 'node:path';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import * as z from 'zod';
import { loadConfiguration } from '../../../../src/server/config/index.js';
import type { AlertNotification, Receiver } from '../../../../src/services/alerts/common/ports.js';
import { inertText } from '../../../../src/services/alerts/delivery/body-template.js';
import { namedReceivers } from '../../../../src/services/alerts/delivery/named-receivers.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { noticeOf } from './notices.js';
import { startWebhook, type Webhook } from './webhook.js';

const { signal } = new AbortController();
const globals = { externalUrl: 'https://logs.example.com', externalLabels: { cluster: 'eu' }, clusterId: 'one' };
const link = 'https://logs.example.com/#/explore?q=%7Btopic%3D%22web%22%7D';
const key = '0123456789abcdef0123456789abcdef';

const receiversIn = (text: string, others: Partial<typeof globals> = {}): Receiver[] =>
  namedReceivers(loadConfiguration({ file: { path: 'server.yaml', text } }).configuration.alerts, () => ({
    ...globals,
    ...others,
  }));
const receiverOf = (settings: unknown, others?: Partial<typeof globals>): Receiver =>
  receiversIn(JSON.stringify({ alerts: { receivers: { r: settings } } }), others)[0]!;

const text = (max: number) => z.string().min(1).max(max);
const some = (item: z.ZodType) => z.array(item).min(1);
const typed = (type: string, shape: z.ZodRawShape) => z.object({ type: z.literal(type), ...shape });
const ownLink = /^<https:\/\/logs\.example\.com\/[^<>|]*\|Open in Logboom>$/;
const withoutFunctions = text(28_000).refine((run) => !/\{\{(DATE|TIME)\(/.test(run));
/** These also refuse text in any place where the service would read markup. */
const accepted = {
  default: z.object({
    text: text(4000).regex(/^[^<>]*$/),
    mrkdwn: z.literal(false),
    parse: z.literal('none'),
    blocks: some(
      z.union([
        typed('section', { text: typed('mrkdwn', { text: text(3000).regex(ownLink), verbatim: z.literal(true) }) }),
        typed('rich_text', {
          elements: some(
            z.object({
              type: z.enum(['rich_text_section', 'rich_text_preformatted']),
              elements: some(typed('text', { text: text(3000) })),
            }),
          ),
        }),
      ]),
    )
      .max(50)
      .refine((blocks) => JSON.stringify(blocks).length <= 13_200),
  }),
  office: typed('message', {
    attachments: some(
      z.object({
        contentType: z.literal('application/vnd.microsoft.card.adaptive'),
        content: typed('AdaptiveCard', {
          version: z.literal('1.2'),
          body: some(typed('RichTextBlock', { inlines: some(typed('TextRun', { text: withoutFunctions })) })),
          actions: some(typed('Action.OpenUrl', { title: text(100), url: z.url() })),
        }),
      }),
    ),
  }).refine((body) => Buffer.byteLength(JSON.stringify(body)) <= 28_000),
  pager: z.object({
    routing_key: z.literal(key),
    event_action: z.enum(['trigger', 'resolve']),
    dedup_key: text(255),
    client_url: z.url(),
    payload: z.object({
      summary: text(1024),
      source: text(255),
      severity: z.enum(['critical', 'error', 'warning', 'info']),
      timestamp: z.iso.datetime(),
    }),
  }),
  own: z.strictObject({ text: text(3000) }),
};

type Send = (...alerts: Partial<AlertNotification>[]) => Promise<unknown>;

/** Returns a function that sends alerts, and answers with the body that has arrived. */
async function fromManual(name: keyof typeof accepted): Promise<{ send: Send; mock: Webhook }> {
  const [mock, directory] = await Promise.all([startWebhook(), temporaryDirectory()]);
  mock.answer = ({ body }) => (accepted[name].safeParse(body).success ? 202 : 400);
  const manual = await readFile(new URL('../../../../docs/read/alerts.md', import.meta.url), 'utf8');
  const example = /```yaml\n(alerts:\n {2}externalUrl.*\n {2}receivers:\n[^`]*)```/.exec(manual)![1]!;
  for (const [, file = ''] of example.matchAll(/\/etc\/logboom\/alerts\/([\w.]+)/g))
    await writeFile(path.join(directory, file), `${file.endsWith('.url') ? `${mock.url}/s3cret` : key}\n`);
  const local = example.replaceAll('/etc/logboom/alerts', directory).replace('pagerduty,', `$& url: '${mock.url}',`);
  const { alerts } = loadConfiguration({ file: { path: 'server.yaml', text: local } }).configuration;
  expect(Object.values(alerts.receivers).filter(({ url }) => url !== '' && url !== mock.url)).toEqual([]);
  const receiver = receiversIn(local).find((each) => each.name === name)!;
  const send: Send = async (first, ...others) => {
    await receiver.send([first, ...others].map(noticeOf), signal);
    return mock.posts.at(-1)!.body;
  };
  return { send, mock };
}

const holding = (line: string): Partial<AlertNotification> => ({
  labels: { alertname: 'Panic', host: line, severity: line },
  annotations: { summary: line, description: line },
  samples: [0, 1, 2].map((seq) => ({ topic: 'web', shard: 0, seq, timeUnixMs: 0, line })),
});

const markups = [
  ...['<!channel>', '<@U1>', '<!subteam^S1>', '@here', '<at>Ann</at>', '#general', '<a href=x>', '&lt;!here&gt;'],
  ...['[click](x)', '![a][b]', 'https://evil', 'evil.test', 'www.9x', '*bold*', '_slanted_', '~gone~', '```', ':fire:'],
  ...['\n# head', '\n- item', '\r1. item', '\n> quote', '{{DATE(2017-02-14T06:00:00Z)}}', '\u202e', '\u001b[2J'],
];

const textsOf = (value: unknown): string[] =>
  typeof value === 'string' ? [value] : Object.values(value ?? {}).flatMap(textsOf);

/** Joins the runs of a card as Teams does. */
function shownIn(value: unknown): string {
  if (typeof value !== 'object' || value === null) return String(value);
  if ('inlines' in value) return (value.inlines as { text: string }[]).map((run) => run.text).join('');
  return Object.values(value).map(shownIn).join('\n');
}

test.each(['default', 'office', 'pager'] as const)(
  '%s gets any text as it was written, without colour codes',
  async (name) => {
    const { send, mock } = await fromManual(name);
    expect(textsOf(await send()).join()).toContain(link);
    const line = `\t", "channel": "x db1.eu.example __init__.py p99 > 2s ${markups.join(' ')} `;
    const body = await send(holding(`\u001b[31m${line}\u001b[0m`));
    expect(shownIn(body)).toContain([line, line, line].join('\n'));
    expect(shownIn(body)).toContain(`Panic: ${line}`);
    expect(shownIn(body)).not.toContain('[31m');
    for (const filler of ['"', '\\', '<', '\0', '😀', '\ud800', ' ', 'a.bc', '`', '{{DATE('])
      await send({ ...holding(filler.repeat(8000)), link: `/#/explore?q=${'x'.repeat(9000)}` });
    expect(mock.posts.filter(({ authorization }) => authorization !== undefined)).toEqual([]);
  },
);

test('a line that is cut within a colour code arrives without its start', async () => {
  const { send } = await fromManual('pager');
  for (const code of ['\u001b[38;5;9m', '\u001b(B', '\u001b]8;;u\u001b\\'])
    for (let length = 1; length < code.length; length++)
      expect(await send(holding(`\u001b[1ma${code.slice(0, length)}`))).toMatchObject({
        payload: { summary: 'Panic: a', custom_details: { lines: 'a\na\na' } },
      });
});

test('PagerDuty gets the key of the trigger with the resolution, even after an erasure', async () => {
  const { send } = await fromManual('pager');
  const fired = (await send({ labels: { alertname: 'Panic', severity: 'critical' } })) as { dedup_key: string };
  expect(fired).toMatchObject({ event_action: 'trigger', payload: { summary: 'Panic', severity: 'critical' } });
  expect(await send({ state: 'resolved', labels: { alertname: 'Panic', alert_erased: 'aa' } })).toMatchObject({
    event_action: 'resolve',
    dedup_key: fired.dedup_key,
  });
  expect(await send({ fingerprint: 'bb' })).not.toMatchObject({ dedup_key: fired.dedup_key });
});

test.each(['default', 'office'] as const)('%s gets a burst as one message that counts and names all', async (name) => {
  const { send, mock } = await fromManual(name);
  const burst = (count: number, line: string): Partial<AlertNotification>[] =>
    Array.from({ length: count }, (_, index) => ({
      ...holding(line),
      labels: { alertname: 'Panic', host: `web${index}.example`, team: 'shop' },
      state: index === 0 ? 'resolved' : 'firing',
    }));
  const few = shownIn(await send(...burst(2, 'a <b>')));
  expect(few).toContain('2 alerts (1 firing, 1 resolved): Panic');
  expect(few).toContain('Firing: Panic, host: web1.example\ndescription: a <b>\nsummary: a <b>\na <b>\n');
  expect(few).toContain('team: shop');
  for (const filler of ['x', '\0', '{{DATE(']) {
    const many = shownIn(await send(...burst(64, filler.repeat(1000))));
    expect(many).toContain('64 alerts (63 firing, 1 resolved)');
    expect(many.match(/^\w+: Panic, host: web\d+\.example$/gm)).toEqual([
      ...Array.from({ length: 63 }, (_, index) => `Firing: Panic, host: web${index + 1}.example`),
      'Resolved: Panic, host: web0.example',
    ]);
  }
  expect(mock.posts).toHaveLength(4);
});

test('services are paced, and only the chats merge, unless they have a body of their own', () => {
  const paceOf = (type: string, body?: object): unknown => receiverOf({ type, url, secretFile: 'key', body }).pace;
  expect(['slack', 'teams', 'pagerduty', 'webhook'].map((type) => paceOf(type))).toEqual([
    { intervalMs: 1000, merges: true },
    { intervalMs: 13_000, merges: true },
    { intervalMs: 500, merges: false },
    undefined,
  ]);
  expect(paceOf('slack', { text: '{{ $title }}' })).toEqual({ intervalMs: 1000, merges: false });
});

test('PagerDuty gets labels and annotations as objects', async () => {
  const { send } = await fromManual('pager');
  const labels = { alertname: 'Panic', service: 'payments.prod', part: '_core' };
  const annotations = { summary: 'p99 > 2s', runbook: `https://wiki.example/${'x'.repeat(5000)}` };
  expect(await send({ labels, annotations })).toMatchObject({
    payload: { summary: 'Panic: p99 > 2s', custom_details: { labels, annotations, value: '3' } },
  });
});

test("PagerDuty's severity is taken in any letter case", async () => {
  const { send } = await fromManual('pager');
  const severityOf = async (labels: Record<string, string>): Promise<unknown> =>
    ((await send({ labels: { alertname: 'Panic', ...labels } })) as { payload: { severity: string } }).payload.severity;
  expect(await severityOf({ severity: 'Critical' })).toBe('critical');
  expect(await severityOf({ severity: 'page' })).toBe('error');
  expect(await severityOf({})).toBe('error');
});

test("a refusal shows Slack's reason, but no other answer", async () => {
  const { send, mock } = await fromManual('default');
  mock.answer = () => 410;
  await expect(send()).rejects.toThrow(/^it answered 410 Gone; check the path/);
  mock.text = 'channel_is_archived';
  await expect(send()).rejects.toThrow('it answered 410 Gone; its reason is channel_is_archived; ');
});

test('$id differs between clusters, but not with the external labels', async () => {
  const { url, posts } = await startWebhook();
  for (const others of [{}, { externalLabels: { cluster: 'us' } }, { clusterId: 'two' }])
    await receiverOf({ type: 'webhook', url, body: { id: '{{ $id }}' } }, others).send([noticeOf()], signal);
  expect(posts[1]!.body).toEqual(posts[0]!.body);
  expect(posts[2]!.body).not.toEqual(posts[0]!.body);
});

test.each([
  [{ host: 'web_1.eu-west.example.com' }, 'web_1.eu-west.example.com'],
  [{ host: 'web\n@here' }, 'web\n@here'],
  [{}, 'logboom'],
])('the source for PagerDuty of %j is %j', async (labels, source) => {
  const { send } = await fromManual('pager');
  expect(await send({ labels: { alertname: 'Panic', ...labels } })).toMatchObject({ payload: { source } });
});

test.each([
  ['slack', 'text'],
  ['teams', 'TextRun'],
  ['pagerduty', undefined],
])('an own body for %s has the text as written where that service reads no markup', async (type, element) => {
  const { url, posts } = await startWebhook();
  const secretFile = path.join(await temporaryDirectory(), 'key');
  await writeFile(secretFile, 'key');
  const host = ' <b> db1.eu.example\n@all';
  const body = { type: element, text: '{{ $labels.host }}' };
  await receiverOf({ type, url, secretFile, body }).send([noticeOf({ labels: { host } })], signal);
  expect(posts[0]!.body).toEqual({ type: element, text: host });
});

test('elsewhere in an own body a line has no markup, and a link is whole only if the rule has it as fixed text', async () => {
  const { send } = await fromManual('own');
  const shown = textsOf(await send(holding(`", "channel": "x ${markups.join(' ')}`))).join(' ');
  expect(shown).toContain('!channel');
  expect(markups.filter((markup) => shown.includes(markup))).toEqual([]);
  for (const filler of ['"', '\\', '<', '\0', '😀', '\ud800', ' ', 'a.bc']) await send(holding(filler.repeat(8000)));

  const { url, posts } = await startWebhook();
  const annotations = { runbook: 'https://wiki.example/run_book', found: 'https://evil.test/a_b', call: '<!here>' };
  const writtenAnnotations = { ...annotations, found: 'https://{{ $labels.host }}/a_b' };
  const body = { text: '{{ range $annotations }}{{ . }} {{ end }}' };
  await receiverOf({ type: 'slack', url, body }).send([noticeOf({ annotations, writtenAnnotations })], signal);
  const text = textsOf(posts[0]!.body).join();
  expect(Object.values(annotations).filter((each) => text.includes(each))).toEqual([annotations.runbook]);
});

test('an inert text reads as it did', () => {
  const ordinary = '2024-05-01T12:30:45.123Z [ERROR] -5 user_id=7 GET /a/b?c=1&d=2 10.0.0.1:80 {"k": [1]} größe';
  expect(inertText(ordinary)).toBe(ordinary);
  fc.assert(fc.property(fc.string(), (line) => inertText(line).replaceAll('\u200b', '').normalize('NFKC') === line));
});

test('a template sees the true values, and only what it prints is changed, unless it is raw', async () => {
  const { url, posts } = await startWebhook();
  const body = {
    count: 1,
    same: '{{ if eq $labels.host "<b>" }}*{{ $labels.host }}*{{ end }}',
    decoded: '{{ $labels.coded | b64dec }}',
    meant: '{{ raw $labels.host }} {{ $labels.host }}',
    list: ['fixed', { text: '{{ $lines }}' }],
    mistaken: '{{ .Status }}',
  };
  const labels = { host: '<b>', coded: btoa('@here') };
  await receiverOf({ type: 'webhook', url, body }).send([noticeOf({ labels })], signal);
  expect(posts[0]!.body).toEqual({
    ...{ count: 1, same: '*＜b＞*', decoded: '＠here', meant: '<b> ＜b＞', list: ['fixed'] },
    mistaken: expect.stringContaining('there is no field .Status') as string,
  });
});

test('a body with many long texts is cut to fit, but its link is not', async () => {
  const { url, posts } = await startWebhook();
  const body = { link: '{{ $link }}', texts: Array.from({ length: 100 }, () => '{{ $lines }}') };
  const long = `/#/explore?q=${'x'.repeat(500)}`;
  await receiverOf({ type: 'webhook', url, body }).send(
    [noticeOf({ ...holding('y'.repeat(999)), link: long })],
    signal,
  );
  expect(JSON.stringify(posts[0]!.body).length).toBeLessThanOrEqual(24_000);
  expect(posts[0]!.body).toMatchObject({ link: globals.externalUrl + long, texts: { length: 100 } });
});

test('errors name the setting, and hold neither the URL nor the key; files are read each time', async () => {
  const [mock, directory] = await Promise.all([startWebhook(), temporaryDirectory()]);
  const [urlFile, secretFile] = [path.join(directory, 'url'), path.join(directory, 's3cret')];
  const receiver = receiverOf({ type: 'webhook', urlFile, secretFile, headers: { 'X-Team': 'shop' } });
  const failure = async (): Promise<string> => {
    const message = await receiver.send([noticeOf()], signal).then(String, String);
    expect(message).not.toContain('s3cret');
    return message;
  };
  expect(await failure()).toContain('alerts.receivers.r.urlFile cannot be read: ENOENT');
  await writeFile(urlFile, 'hooks/s3cret');
  expect(await failure()).toContain('alerts.receivers.r.urlFile must hold only a URL');
  await writeFile(urlFile, `${mock.url}/s3cret`);
  expect(await failure()).toContain('alerts.receivers.r.secretFile cannot be read');
  await writeFile(secretFile, 's3cret');
  for (const status of [400, 403, 404]) {
    mock.answer = () => status;
    expect(await failure()).toMatch(/it answered 40.*; check .*alerts\.receivers\.r\./);
  }
  expect(mock.posts[0]).toMatchObject({ authorization: 'Bearer s3cret', body: { version: '4', status: 'firing' } });
  expect(mock.headers).toMatchObject({ 'x-team': 'shop' });
});

const url = 'http://127.0.0.1:1/s3cret';
test.each([
  [url, 'receiver r: must be a map with some of type, url,'],
  [{ url }, 'type must be one of slack, teams, pagerduty, webhook'],
  [{ type: 'slack' }, 'needs url or urlFile'],
  [{ type: 'slack', url: 's3cret' }, 'url must be like https://'],
  [{ type: 'slack', urlFile: url }, 'urlFile must be a path'],
  [{ type: 'slack', url, urlFile: 'a' }, 'keep one of them'],
  [{ type: 'pagerduty', url, key: 's3cret' }, 'must be a map with some of'],
  [{ type: 'pagerduty', url }, 'needs secretFile'],
  [{ type: 'slack', url, body: '{"text": "s3cret"}' }, 'body must be a map'],
  [{ type: 'slack', url, body: { a: ['{{ $titel }}'] } }, 'alerts.receivers.r.body.a.0: The template uses $titel'],
])('the receiver %j is refused without being quoted', (settings, message) => {
  expect(() => receiverOf(settings)).toThrow(message);
  expect(() => receiverOf(settings)).not.toThrow('s3cret');
});
