/**
 * Fills in the body of a named receiver. The body is JSON whose strings are templates, so no text can change its
 * structure. Only the operator writes them, so they run on this thread, unlike those of rules.
 */
import { Budget, fixed, TemplateError, type TemplateValue } from '../../query/pipeline/templates/index.js';
import { compileWith, failureText, type TemplateGlobals } from '../rules/templates.js';
import { fitted, shortened, type AlertText } from './alert-text.js';

/** Slack takes texts of 3,000 characters. Teams takes 28 KB, and PagerDuty 512 KB. */
const limits = { textBytes: 3000, bodyBytes: 24_000 };
/** Slack and PagerDuty take less under these keys, and in a block of this type. */
const smallerLimits = new Map<unknown, number>(
  Object.entries({ header: 150, fields: 2000, summary: 1024, source: 255, dedup_key: 255 }),
);

/** The server or the operator makes these, so they are printed as they are. */
const ownVariables = ['$link', '$externalURL', '$id', '$startsAt', '$secret'] as const;
const otherVariables = ['$status', '$title', '$labels', '$annotations', '$lines', '$value', '$externalLabels'] as const;
const variables = ['.', '$', ...ownVariables, ...otherVariables] as const;
type Values = Readonly<Record<(typeof variables)[number], TemplateValue>>;

interface Filling {
  readonly values: Values;
  readonly links: readonly string[];
  readonly bytesMax: number;
  /** What the templates have given so far. */
  readonly texts: string[];
}

type Part = (filling: Filling) => unknown;

export type BodyTemplate = (alert: AlertText, globals: TemplateGlobals, secret: string) => unknown;

/** Returns whether the service reads no markup, mention or link in the fields of an element of this type. */
const isPlainText = (service: string, type: unknown): boolean =>
  service === 'pagerduty' || (service === 'slack' && type === 'text') || (service === 'teams' && type === 'TextRun');

/** @param refuse is told the place and the problem of a template that does not compile */
export function compileBody(
  body: unknown,
  service: string,
  refuse: (place: string, problem: string) => never,
): BodyTemplate {
  const compile = (node: unknown, place: string, bytesMax: number, ownerType?: unknown): Part => {
    if (typeof node === 'string' && node.includes('{{')) {
      const escaped = isPlainText(service, ownerType) ? String : inertText;
      return compileText(node, bytesMax, escaped, (problem) => refuse(place, problem));
    }
    if (typeof node !== 'object' || node === null) return () => node;
    const type = 'type' in node ? node.type : undefined;
    const parts = Object.entries(node).map(([key, inner]) => {
      const limit = Math.min(bytesMax, ...[key, type].map((each) => smallerLimits.get(each) ?? Infinity));
      return { key, part: compile(inner, `${place}.${key}`, limit, type) };
    });
    if (Array.isArray(node)) return (filling) => parts.flatMap(({ part }) => unlessEmpty(part, filling));
    return (filling) => Object.fromEntries(parts.map(({ key, part }) => [key, part(filling)]));
  };
  const whole = compile(body, 'body', limits.textBytes);
  return (alert, globals, secret) => {
    const values = valuesOf(alert, globals, secret);
    return fitted(limits, (bytesMax) => whole({ values, links: alert.writtenLinks, bytesMax, texts: [] }));
  };
}

/** Leaves out an item of a list whose templates all give nothing, because Slack refuses a block without text. */
function unlessEmpty(part: Part, filling: Filling): unknown[] {
  const before = filling.texts.length;
  const item = part(filling);
  const own = filling.texts.slice(before);
  return own.length > 0 && own.every((text) => text === '') ? [] : [item];
}

function compileText(
  source: string,
  placeBytesMax: number,
  escaped: (text: string) => string,
  refuse: (problem: string) => never,
): Part {
  let own: readonly TemplateValue[] = [];
  let raw: string | undefined;
  let printed = '';
  const fill = compileWith(source, {
    variables,
    functions: { raw: fixed(['text'], (text) => (raw = text)) },
    escape(text) {
      // Nothing beyond the limit is sent, and this bounds the work.
      printed = text === raw || own.includes(text) ? text : escaped(text.slice(0, limits.textBytes + 1));
      raw = undefined;
      return printed;
    },
  });
  if (typeof fill === 'string') return refuse(fill);
  return ({ values, links, bytesMax, texts }) => {
    own = [...ownVariables.map((name) => values[name]), ...links];
    let text: string;
    try {
      const slots = variables.map((name) => values[name]);
      text = fill(new Budget(0), slots);
    } catch (error) {
      if (!(error instanceof TemplateError)) throw error;
      text = escaped(failureText(error.message));
    }
    // A value that stands alone keeps the blanks at its ends.
    if (text !== printed || text.trim() === '') text = text.trim();
    if (!own.includes(text)) text = shortened(text, Math.min(bytesMax, placeBytesMax));
    texts.push(text);
    return text;
  };
}

/** Go's templates of Alertmanager begin with fields, and an empty text for them would hide the mistake. */
class NoFields extends Map<string, TemplateValue> {
  override get(name: string): never {
    throw new TemplateError(`there is no field .${name}; use a variable such as $title`);
  }
}

function valuesOf(alert: AlertText, { externalLabels, externalUrl }: TemplateGlobals, secret: string): Values {
  return {
    '.': new NoFields(),
    $: new NoFields(),
    $status: alert.status,
    $title: alert.title,
    $labels: new Map(Object.entries(alert.labels)),
    $annotations: new Map(Object.entries(alert.annotations)),
    $lines: alert.lines,
    $value: alert.value,
    $link: alert.link,
    $id: alert.id,
    $startsAt: alert.startsAt,
    $secret: secret,
    $externalLabels: new Map(Object.entries(externalLabels)),
    $externalURL: externalUrl,
  };
}

/** These could hide text or reverse it. */
const controls = /[^\P{Cc}\n\t]|[\p{Cs}\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu;
/** These signs work on their own, so each becomes its full-width twin. An underscore within a word does not. */
const signs = /[<>@*~`]|(?<![a-z\d])_|_(?![a-z\d])/gi;
const fullWidthOffset = 0xfee0;
/** These work only with what follows them, so a zero-width space goes between. */
const openings = new RegExp(
  [
    /:(?=\/|[a-z+-][\w+-]*:)/u, // a URL, or an emoji
    /(?<=\S)\.(?=\p{L}{2})|(?<=www)\./u, // a host name
    /\](?=[(:[])/u, // a link in Markdown
    /&(?=#?\w+;)/u, // an entity
    /#(?=\p{L})/u, // a channel
    /\{(?=\{)/u, // a function of Adaptive Cards
    /^(?=[ \t]*(?:[-+#=|:]+|\d+[.)])(?:\s|$))/u, // a list, a heading or a table
  ]
    .map(({ source }) => source)
    .join('|'),
  'gimu',
);

/**
 * Makes a text mean nothing to a chat: no mention, link or markup, in Slack's mrkdwn, Markdown or HTML. Only an operator's own
 * body needs this, where we cannot know which of them a field has. Their escapes differ and would show in plain fields, so the
 * signs are changed in a way that reads the same in all of them.
 */
export function inertText(text: string): string {
  return text
    .replaceAll(/\r\n?/g, '\n')
    .replaceAll(controls, '\ufffd')
    .replaceAll(openings, '$&\u200b')
    .replaceAll(signs, (sign) => String.fromCharCode(sign.charCodeAt(0) + fullWidthOffset));
}
