/**
 * Fills in the body of a named receiver. The body is JSON whose strings are templates, so no text can change its
 * structure. Only the operator writes them, so they run on this thread, unlike those of rules.
 */
import { Budget, fixed, TemplateError, type TemplateValue } from '../../query/pipeline/templates/index.js';
import { cutText, labelFingerprint, withClassicNames } from '../common/labels.js';
import type { AlertNotification } from '../common/ports.js';
import { compileWith, failureText, type TemplateGlobals } from '../rules/templates.js';
import { postedAlert } from './bodies.js';
import { inertText } from './inert-text.js';

/** Teams takes 28 KB, and PagerDuty 512 KB. */
const bodyBytesMax = 24_000;
/** Slack takes texts of 3,000 characters. */
const textBytesMax = 3000;
/** Slack and PagerDuty take less under these keys, and in a block of this type. */
const smallerLimits = new Map<unknown, number>(
  Object.entries({ header: 150, fields: 2000, summary: 1024, source: 255, dedup_key: 255 }),
);
/** A longer link would be cut with its text. */
const linkLengthMax = 2000;
/** This allows no template, and none of the signs that mention somebody. */
const plainLink = /^https?:\/\/[\w.:/?#%&=+,~-]+$/;

/** The server or the operator makes these, so they are printed as they are. */
const ownVariables = ['$link', '$externalURL', '$id', '$startsAt', '$secret'] as const;
const otherVariables = ['$status', '$title', '$labels', '$annotations', '$lines', '$value', '$externalLabels'] as const;
const variables = ['.', '$', ...ownVariables, ...otherVariables] as const;
type Values = Readonly<Record<(typeof variables)[number], TemplateValue>>;

interface Filling {
  readonly values: Values;
  /** The links that the rule's author has written out, such as a runbook's. No log line can reach them. */
  readonly links: readonly string[];
  readonly bytesMax: number;
  /** What the templates have given so far. */
  readonly texts: string[];
}

type Part = (filling: Filling) => unknown;

export interface BodyGlobals extends TemplateGlobals {
  readonly clusterId: string;
}

export type BodyTemplate = (notification: AlertNotification, globals: BodyGlobals, secret: string) => unknown;

/** @param refuse is told the place and the problem of a template that does not compile */
export function compileBody(body: unknown, refuse: (place: string, problem: string) => never): BodyTemplate {
  const compile = (node: unknown, place: string, bytesMax: number): Part => {
    if (typeof node === 'string' && node.includes('{{'))
      return compileText(node, bytesMax, (problem) => refuse(place, problem));
    if (typeof node !== 'object' || node === null) return () => node;
    const type = 'type' in node ? node.type : undefined;
    const parts = Object.entries(node).map(([key, inner]) => {
      const limit = Math.min(bytesMax, ...[key, type].map((each) => smallerLimits.get(each) ?? Infinity));
      return { key, part: compile(inner, `${place}.${key}`, limit) };
    });
    if (Array.isArray(node)) return (filling) => parts.flatMap(({ part }) => unlessEmpty(part, filling));
    return (filling) => Object.fromEntries(parts.map(({ key, part }) => [key, part(filling)]));
  };
  const whole = compile(body, 'body', textBytesMax);
  return (notification, globals, secret) => {
    const values = valuesOf(notification, globals, secret);
    const links = Object.values(notification.writtenAnnotations).filter((text) => plainLink.test(text));
    for (let bytesMax = textBytesMax; ; bytesMax >>= 1) {
      const filled = whole({ values, links, bytesMax, texts: [] });
      if (bytesMax < 100 || Buffer.byteLength(JSON.stringify(filled)) <= bodyBytesMax) return filled;
    }
  };
}

/** Leaves out an item of a list whose templates all give nothing, because Slack refuses a block without text. */
function unlessEmpty(part: Part, filling: Filling): unknown[] {
  const before = filling.texts.length;
  const item = part(filling);
  const own = filling.texts.slice(before);
  return own.length > 0 && own.every((text) => text === '') ? [] : [item];
}

function compileText(source: string, placeBytesMax: number, refuse: (problem: string) => never): Part {
  let own: readonly TemplateValue[] = [];
  let raw: string | undefined;
  const fill = compileWith(source, {
    variables,
    functions: { raw: fixed(['text'], (text) => (raw = text)) },
    escape(text) {
      const isMeant = text === raw || own.includes(text);
      raw = undefined;
      // Nothing beyond the limit is sent, and this bounds the work.
      return isMeant ? text : inertText(text.slice(0, textBytesMax + 1));
    },
  });
  if (typeof fill === 'string') return refuse(fill);
  return ({ values, links, bytesMax, texts }) => {
    own = [...ownVariables.map((name) => values[name]), ...links];
    let text: string;
    try {
      const slots = variables.map((name) => values[name]);
      text = fill(new Budget(0), slots).trim();
    } catch (error) {
      if (!(error instanceof TemplateError)) throw error;
      text = inertText(failureText(error.message));
    }
    const limit = Math.min(bytesMax, placeBytesMax);
    if (Buffer.byteLength(text) > limit && !own.includes(text)) text = `${cutText(text, limit - 3)}…`;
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

function valuesOf(notification: AlertNotification, globals: BodyGlobals, secret: string): Values {
  const { labels, startsAt, generatorURL } = postedAlert(notification, globals);
  const { state, fingerprint, samples, value } = notification;
  const { clusterId, externalLabels, externalUrl } = globals;
  const annotations = withClassicNames(notification.annotations);
  const { summary } = annotations;
  return {
    '.': new NoFields(),
    $: new NoFields(),
    $status: state,
    $title: `${state === 'firing' ? 'Firing' : 'Resolved'}: ${labels['alertname']}${summary ? `: ${summary}` : ''}`,
    $labels: new Map(Object.entries(labels)),
    $annotations: new Map(Object.entries(annotations)),
    $lines: samples.flatMap(({ line }) => line || []).join('\n'),
    $value: value,
    $link: generatorURL.length <= linkLengthMax ? generatorURL : `${externalUrl}/#/alerts`,
    // Two clusters may have the same alert. Labels would not do, because an erasure or a new configuration changes them.
    $id: labelFingerprint({ clusterId, fingerprint }),
    $startsAt: startsAt,
    $secret: secret,
    $externalLabels: new Map(Object.entries(externalLabels)),
    $externalURL: externalUrl,
  };
}
