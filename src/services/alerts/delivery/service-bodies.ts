/** The bodies for Slack, Teams and PagerDuty. Text goes only where the service reads no markup, mention or link in it. */
import type { LabelSet } from '../common/ports.js';
import { fitted, shortened, titledStatus, type AlertText } from './alert-text.js';

/** One message in a chat, about one alert or several. */
interface ChatMessage {
  readonly isFiring: boolean;
  readonly title: string;
  readonly annotations: string;
  readonly preformatted: readonly string[];
  readonly labels: string;
  readonly link: string;
}

const pairs = (texts: LabelSet, keeps: (name: string) => boolean = () => true): string[] =>
  Object.entries(texts).flatMap(([name, text]) => (keeps(name) ? `${name}: ${text}` : []));

/** Both chats refuse an element without text. */
const shown = (texts: readonly string[], bytesMax: number): string[] =>
  texts.filter((text) => text.trim() !== '').map((text) => shortened(text, bytesMax));

/** @param overview is where a message about several alerts leads */
export function chatMessage(alerts: readonly AlertText[], overview: string): ChatMessage {
  const { status, title, annotations, lines, labels, link } = alerts[0] as AlertText;
  const isShared = (name: string): boolean => alerts.every((alert) => alert.labels[name] === labels[name]);
  const shared = pairs(labels, isShared).join('\n');
  if (alerts.length === 1) {
    const texts = { annotations: pairs(annotations).join('\n'), preformatted: [lines], labels: shared };
    return { isFiring: status === 'firing', title, ...texts, link };
  }
  // An entry begins with what tells its alert from the others, because its end may be cut.
  const entryOf = (alert: AlertText): string => {
    const own = pairs(alert.labels, (name) => name !== 'alertname' && !isShared(name));
    const heading = [`${titledStatus(alert.status)}: ${alert.labels['alertname']}`, ...own].join(', ');
    return [heading, ...pairs(alert.annotations), alert.lines].filter(Boolean).join('\n');
  };
  const groups = ['firing', 'resolved']
    .map((each) => alerts.filter((alert) => alert.status === each))
    .filter((group) => group.length > 0);
  const counts = groups.map((group) => `${group.length} ${group[0]?.status}`).join(', ');
  const names = [...new Set(groups.flat().map((alert) => alert.labels['alertname']))].join(', ');
  return {
    isFiring: alerts.some((alert) => alert.status === 'firing'),
    title: `${alerts.length} alerts (${counts}): ${names}`,
    annotations: '',
    preformatted: groups.flat().map(entryOf),
    labels: shared,
    link: overview,
  };
}

/** Outside rich text, Slack takes these signs for mentions and links, and shows their entities as the signs. */
const slackEscaped = (text: string): string =>
  text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');

/** The message of an incoming webhook, in Block Kit. Rich text is literal, while even `plain_text` has entities. */
export function slackBody({ title, annotations, preformatted, labels, link }: ChatMessage): unknown {
  // Slack refuses blocks of over about 13,200 characters in all.
  return fitted({ textBytes: 3000, bodyBytes: 13_000 }, (bytesMax) => {
    const block = (type: string, texts: readonly string[], style?: object): object[] => {
      const elements = shown(texts, bytesMax).map((text) => ({ type, elements: [{ type: 'text', text, style }] }));
      return elements.length === 0 ? [] : [{ type: 'rich_text', elements }];
    };
    return {
      // Only a notification shows this text.
      text: slackEscaped(shortened(title, 500)),
      mrkdwn: false,
      parse: 'none',
      unfurl_links: false,
      unfurl_media: false,
      blocks: [
        ...block('rich_text_section', [title], { bold: true }),
        ...block('rich_text_section', [annotations]),
        ...block('rich_text_preformatted', preformatted),
        ...block('rich_text_section', [labels], { italic: true }),
        { type: 'section', text: { type: 'mrkdwn', verbatim: true, text: `<${slackEscaped(link)}|Open in Logboom>` } },
      ],
    };
  });
}

/** A TextRun has no Markdown, unlike a TextBlock. It does have these functions, unless they span two runs. */
const insideCardFunction = /(?<=\{)(?=\{(?:DATE|TIME)\()/;

/** The request for the trigger "When a Teams webhook request is received" of Workflows, which takes 28 KB. */
export function teamsBody({ isFiring, title, annotations, preformatted, labels, link }: ChatMessage): unknown {
  return fitted({ textBytes: 24_000, bodyBytes: 24_000 }, (bytesMax) => {
    const blocks = (texts: readonly string[], style?: object): object[] =>
      shown(texts, bytesMax).map((whole) => ({
        type: 'RichTextBlock',
        inlines: whole.split(insideCardFunction).map((text) => ({ type: 'TextRun', text, ...style })),
      }));
    const content = {
      $schema: 'http://adaptivecards.io/schemas/adaptive-card.json',
      type: 'AdaptiveCard',
      version: '1.2',
      body: [
        ...blocks([title], { size: 'Medium', weight: 'Bolder', color: isFiring ? 'Attention' : 'Good' }),
        ...blocks([annotations]),
        ...blocks(preformatted, { fontType: 'Monospace' }),
        ...blocks([labels], { isSubtle: true }),
      ],
      actions: [{ type: 'Action.OpenUrl', title: 'Open in Logboom', url: link }],
    };
    const card = { contentType: 'application/vnd.microsoft.card.adaptive', contentUrl: null, content };
    return { type: 'message', attachments: [card] };
  });
}

/** An event of the Events API v2. The limits of an alert keep it far below the 512 KB that PagerDuty takes. */
export function pagerdutyBody(alert: AlertText, routingKey: string): unknown {
  const { status, summary, labels, annotations, lines, value, link, id, startsAt } = alert;
  const { host = '', severity = '' } = labels;
  return {
    routing_key: routingKey,
    event_action: status === 'firing' ? 'trigger' : 'resolve',
    dedup_key: `logboom-${id}`,
    client: 'Logboom',
    client_url: link,
    payload: {
      summary: shortened(summary, 1024),
      source: host.trim() === '' ? 'logboom' : shortened(host, 255),
      // PagerDuty refuses any other severity.
      severity: ['critical', 'warning', 'info'].find((each) => each === severity.toLowerCase()) ?? 'error',
      timestamp: startsAt,
      custom_details: { lines, value: String(value), labels, annotations },
    },
  };
}
