/** Merges, truncates and fingerprints the labels of alerts, and inspects templates without running them. */
import type { LabelSet } from './ports.js';

export const isTemplate = (text: string): boolean => text.includes('{{');

export const hasTemplates = (texts: LabelSet): boolean => Object.values(texts).some(isTemplate);

const filtered = (labels: LabelSet, keeps: (name: string, value: string) => boolean): LabelSet =>
  Object.fromEntries(Object.entries(labels).filter(([name, value]) => keeps(name, value)));

/** Returns the labels without a template, which therefore hold nothing from a log. */
export const fixedLabels = (templates: LabelSet): LabelSet => filtered(templates, (_, text) => !isTemplate(text));

export const onlyLabels = (labels: LabelSet, names: readonly string[]): LabelSet =>
  filtered(labels, (name) => names.includes(name));

/** Returns what stands between each `{{` and its `}}`. */
export const actionsOf = (text: string): string[] =>
  text
    .split('{{')
    .slice(1)
    .map((rest) => rest.split('}}')[0] ?? '');

/** The names that the templates may look up in `$labels`, as `.name` or `"name"`. */
export function templateLabelNames(templates: LabelSet): string[] {
  const actions = Object.values(templates).flatMap(actionsOf);
  const names = actions.flatMap((action) => [...action.matchAll(/[."`]([a-zA-Z_]\w*)/g)]);
  return [...new Set(names.map(([, name = '']) => name))].filter((name) => name !== 'Labels' && name !== 'Value');
}

/** Later sets override earlier ones, and an empty value removes a label. The result is sorted by name. */
export function joinLabels(...sets: readonly LabelSet[]): LabelSet {
  const joined = [...new Map(sets.flatMap((labels) => Object.entries(labels)))];
  return Object.fromEntries(joined.filter(([, value]) => value !== '').sort(([a], [b]) => (a < b ? -1 : 1)));
}

export const bytesOfLabels = (labels: LabelSet): number =>
  Object.entries(labels).reduce((sum, [name, value]) => sum + Buffer.byteLength(name) + Buffer.byteLength(value), 0);

/**
 * Hashes the labels as Prometheus does: 64-bit FNV-1a of the names and values, sorted by name, each followed by the
 * byte 255.
 */
export function labelFingerprint(labels: LabelSet): string {
  let high = 0xcbf2_9ce4;
  let low = 0x8422_2325;
  const add = (byte: number): void => {
    const mixed = (low ^ byte) >>> 0;
    // The prime is 2^40 + 0x1b3.
    const product = mixed * 0x1b3;
    high = (high * 0x1b3 + Math.floor(product / 2 ** 32) + (mixed << 8)) >>> 0;
    low = product >>> 0;
  };
  for (const text of Object.entries(joinLabels(labels)).flat()) {
    for (const byte of Buffer.from(text)) add(byte);
    add(0xff);
  }
  return high.toString(16).padStart(8, '0') + low.toString(16).padStart(8, '0');
}

/** Truncates the text to `bytesMax` bytes without splitting a character. */
export function cutText(text: string | Uint8Array, bytesMax: number): string {
  const bytes = typeof text === 'string' ? Buffer.from(text) : text;
  return new TextDecoder().decode(bytes.subarray(0, bytesMax), { stream: bytes.length > bytesMax });
}

/** Truncates the values to `bytesMax` in total. Short values stay whole, and the long ones share the remaining bytes. */
export function cutTexts(texts: LabelSet, bytesMax: number): LabelSet {
  const shortestFirst = Object.entries(texts).sort(([, a], [, b]) => a.length - b.length);
  let left = bytesMax;
  const cut = shortestFirst.map(([name, text], index): [string, string] => {
    const kept = cutText(text, Math.floor(left / (shortestFirst.length - index)));
    left -= Buffer.byteLength(kept);
    return [name, kept];
  });
  return { ...texts, ...Object.fromEntries(cut) };
}

/** `service.name` becomes `service_name`, or `service_name_` where that is taken, so that different alerts stay different. */
export function withClassicNames(fields: LabelSet): LabelSet {
  const named = new Map<string, string>();
  const entries = Object.entries(fields).filter(([, value]) => value !== '');
  for (const [name, value] of entries.sort(([a], [b]) => (a < b ? -1 : 1))) {
    let classic = name.replaceAll(/\W/gu, '_').replace(/^(?=\d|$)/, '_');
    if (classic !== name) while (Object.hasOwn(fields, classic) || named.has(classic)) classic += '_';
    named.set(classic, value);
  }
  return Object.fromEntries(named);
}
