/** The receivers of `alerts.receivers`. A node loads this only if it has some, because it needs the template engine. */
import { LogboomError } from '../../../lib/base/errors.js';
import { isHttpUrl, type Configuration } from '../../../server/config/index.js';
import type { Receiver } from '../common/ports.js';
import { chosenReceivers } from '../common/routing.js';
import { webhookMessage } from './bodies.js';
import { compileBody, type BodyGlobals } from './body-template.js';
import { Endpoint, readText } from './endpoint.js';
import { webhookResendMs, webhookSender } from './receivers.js';

const pairs = (variable: string): string =>
  `{{ range $name, $text := ${variable} }}{{ $name }}: {{ $text }}\n{{ end }}`;

const plainText = (text: string): object => ({ type: 'plain_text', text, emoji: false });

/** The message of an incoming webhook, in Block Kit. `text` is what a notification shows. */
const slack = {
  text: '{{ $title }}',
  unfurl_links: false,
  unfurl_media: false,
  blocks: [
    { type: 'header', text: plainText('{{ $title }}') },
    { type: 'section', text: plainText(pairs('$annotations')) },
    {
      type: 'rich_text',
      elements: [{ type: 'rich_text_preformatted', elements: [{ type: 'text', text: '{{ $lines }}' }] }],
    },
    { type: 'context', elements: [plainText(pairs('$labels'))] },
    { type: 'section', text: { type: 'mrkdwn', verbatim: true, text: '<{{ $link | html | raw }}|Open in Logboom>' } },
  ],
};

/** Unlike a TextBlock, a TextRun has no Markdown. */
const textRun = (text: string, style: object = {}): object => ({
  type: 'RichTextBlock',
  inlines: [{ type: 'TextRun', text, ...style }],
});

/** The request for the trigger "When a Teams webhook request is received" of Workflows. */
const teams = {
  type: 'message',
  attachments: [
    {
      contentType: 'application/vnd.microsoft.card.adaptive',
      contentUrl: null,
      content: {
        $schema: 'http://adaptivecards.io/schemas/adaptive-card.json',
        type: 'AdaptiveCard',
        version: '1.2',
        body: [
          textRun('{{ $title }}', {
            size: 'Medium',
            weight: 'Bolder',
            color: '{{ if eq $status "firing" }}Attention{{ else }}Good{{ end }}',
          }),
          textRun(pairs('$annotations')),
          textRun('{{ $lines }}', { fontType: 'Monospace' }),
          textRun(pairs('$labels'), { isSubtle: true }),
        ],
        actions: [{ type: 'Action.OpenUrl', title: 'Open in Logboom', url: '{{ $link }}' }],
      },
    },
  ],
};

/** PagerDuty groups and routes by the source, so a plain host name must arrive unchanged. */
const pagerdutySource =
  '{{ if match `^[\\w.-]+$` $labels.host }}{{ raw $labels.host }}' +
  '{{ else }}{{ $labels.host | trim | default "logboom" }}{{ end }}';

/** PagerDuty refuses any other severity. */
const pagerdutySeverity =
  '{{ $given := toLower $labels.severity }}' +
  '{{ if eq $given "critical" "warning" "info" }}{{ $given }}{{ else }}error{{ end }}';

/** An event of the Events API v2. */
const pagerduty = {
  routing_key: '{{ $secret }}',
  event_action: '{{ if eq $status "firing" }}trigger{{ else }}resolve{{ end }}',
  dedup_key: 'logboom-{{ $id }}',
  client: 'Logboom',
  client_url: '{{ $link }}',
  payload: {
    summary: '{{ $labels.alertname }}{{ with $annotations.summary }}: {{ . }}{{ end }}',
    source: pagerdutySource,
    severity: pagerdutySeverity,
    timestamp: '{{ $startsAt }}',
    custom_details: {
      lines: '{{ $lines }}',
      value: '{{ $value }}',
      labels: pairs('$labels'),
      annotations: pairs('$annotations'),
    },
  },
};

/**
 * The bodies that the types of named receivers have. They are templates like those in a configuration. A webhook
 * without a body of its own gets Alertmanager's format.
 */
const serviceBodies = { slack, teams, pagerduty, webhook: undefined };

/** @throws LogboomError CONFIGURATION_INVALID if a body does not compile */
export function namedReceivers(settings: Configuration['alerts'], globals: () => BodyGlobals): Receiver[] {
  const { receivers, caFile, sendTimeoutMs: timeoutMs } = settings;
  const names = Object.keys(receivers);
  return Object.entries(receivers).map(([name, { type, url, urlFile, secretFile, headers, body }]): Receiver => {
    const place = `alerts.receivers.${name}`;
    const named = { url: `${place}.${url === '' ? 'urlFile' : 'url'}`, secret: `${place}.secretFile` };
    const source = body ?? serviceBodies[type];
    const refuse = (path: string, problem: string): never => {
      throw new LogboomError('CONFIGURATION_INVALID', `${place}.${path}: ${problem}`, { facts: { problems: 1 } });
    };
    const template = source === undefined ? undefined : compileBody(source, refuse);
    // A secret that is in the body does not go into a header too.
    const hasSecretInBody = secretFile !== '' && JSON.stringify(source ?? '').includes('$secret');
    const options = { kind: 'webhook', named, headers, caFile, timeoutMs } as const;
    return {
      name,
      resendMs: webhookResendMs,
      takes: (ruleLabels) => chosenReceivers(ruleLabels, names).includes(name),
      send: webhookSender(async (notification, signal) => {
        const address = url || (await readText(urlFile, named.url));
        if (!isHttpUrl(address) || /\s/.test(address)) throw new Error(`${named.url} must hold only a URL`);
        const secret = hasSecretInBody ? await readText(secretFile, named.secret) : '';
        const message = template?.(notification, globals(), secret) ?? webhookMessage(notification, globals());
        const target = { url: new URL(address), secretFile: hasSecretInBody ? '' : secretFile };
        await new Endpoint({ ...options, ...target }).post(message, signal);
      }),
    };
  });
}
