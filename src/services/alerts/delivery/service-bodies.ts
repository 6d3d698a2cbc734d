/** The bodies that the types of named receivers have. They are templates like those in a configuration. */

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

/** A webhook without a body of its own gets Alertmanager's format. */
export const serviceBodies = { slack, teams, pagerduty, webhook: undefined };
