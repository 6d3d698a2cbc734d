/** An alert as people read it. Its texts lose their colour codes and are cut to fit, but no character is changed. */
import { withoutColorCodes } from '../../../lib/parsers/common/colors.js';
import { cutText, labelFingerprint, withClassicNames } from '../common/labels.js';
import type { AlertNotification, LabelSet } from '../common/ports.js';
import type { TemplateGlobals } from '../rules/templates.js';
import { postedAlert } from './bodies.js';

/** A longer link would be cut with its text. */
const linkLengthMax = 2000;
/** This allows no template, and none of the signs that mention somebody. */
const plainLink = /^https?:\/\/[\w.:/?#%&=+,~-]+$/;
/** A shorter text would say nothing. */
const textBytesMin = 32;

export interface BodyGlobals extends TemplateGlobals {
  readonly clusterId: string;
}

export interface AlertText {
  readonly status: string;
  readonly title: string;
  /** The title without the status. */
  readonly summary: string;
  readonly labels: LabelSet;
  readonly annotations: LabelSet;
  readonly lines: string;
  readonly value: number;
  readonly link: string;
  /** The links that the rule's author has written out, such as a runbook's. No log line can reach them. */
  readonly writtenLinks: readonly string[];
  readonly id: string;
  readonly startsAt: string;
}

export const titledStatus = (status: string): string => (status === 'firing' ? 'Firing' : 'Resolved');

export const alertsPage = ({ externalUrl }: TemplateGlobals): string => `${externalUrl}/#/alerts`;

/** The engine cuts long texts by their bytes, so one may end within a colour code. */
// oxlint-disable-next-line no-control-regex -- colour codes begin with ESC
const cutColorCode = /\x1b(?:\[[\d;:]*|\(|\](?:8[^\x07\x1b]*\x1b?)?)?$/;

const uncolored = (text: string): string => withoutColorCodes(text).replace(cutColorCode, '');

const withoutColors = (texts: LabelSet): LabelSet =>
  Object.fromEntries(Object.entries(texts).map(([name, text]) => [name, uncolored(text)]));

export function alertText(notification: AlertNotification, globals: BodyGlobals): AlertText {
  const posted = postedAlert(notification, globals);
  const { state, fingerprint, samples, value } = notification;
  const labels = withoutColors(posted.labels);
  const annotations = withoutColors(withClassicNames(notification.annotations));
  const summary = [labels['alertname'], annotations['summary']].filter(Boolean).join(': ');
  return {
    status: state,
    title: `${titledStatus(state)}: ${summary}`,
    summary,
    labels,
    annotations,
    lines: samples.flatMap(({ line }) => uncolored(line) || []).join('\n'),
    value,
    link: posted.generatorURL.length <= linkLengthMax ? posted.generatorURL : alertsPage(globals),
    writtenLinks: Object.values(notification.writtenAnnotations).filter((text) => plainLink.test(text)),
    // Two clusters may have the same alert. Labels would not do, because an erasure or a new configuration changes them.
    id: labelFingerprint({ clusterId: globals.clusterId, fingerprint }),
    startsAt: posted.startsAt,
  };
}

export const shortened = (text: string, bytesMax: number): string =>
  Buffer.byteLength(text) > bytesMax ? `${cutText(text, bytesMax - 3)}…` : text;

export interface SizeLimits {
  readonly textBytes: number;
  readonly bodyBytes: number;
}

/** Lowers the limit of each text until the whole body fits. */
export function fitted({ textBytes, bodyBytes }: SizeLimits, bodyOf: (textBytesMax: number) => unknown): unknown {
  for (let bytesMax = textBytes; ; bytesMax = Math.floor(0.75 * bytesMax)) {
    const body = bodyOf(bytesMax);
    if (bytesMax < textBytesMin || Buffer.byteLength(JSON.stringify(body)) <= bodyBytes) return body;
  }
}
