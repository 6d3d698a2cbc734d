/** The kinds of values that pipelines share with the agent's configuration and flags. */
import path from 'node:path';
import { isLogboomError } from '../../lib/base/errors.js';
import { validateStreamName } from '../../lib/base/stream-name.js';
import { encodingNamed } from '../../lib/content/encoding.js';
import type { ConfigField } from './field.js';

/** The location of an agent's own configuration. A central pipeline has none. */
export interface LocalPlace {
  /** Relative paths are resolved against this directory. */
  readonly directory: string;
  readonly home: string;
}

/** Reads the name of a pipeline, a group or an agent. */
export function readName(field: ConfigField): string {
  const name = field.text();
  if (/^[\p{L}\p{Nd}][\p{L}\p{M}\p{Nd}._-]{0,99}$/u.test(name)) return name;
  return field.refuseValue('is not a name: use up to 100 letters, digits and . _ -, with a letter or digit first');
}

export function readTopic(field: ConfigField): string {
  const topic = field.text();
  try {
    validateStreamName(topic);
  } catch (error) {
    if (!isLogboomError(error)) throw error;
    field.refuse(`is not the name of a topic. ${error.message}`);
  }
  return topic;
}

/** These labels identify a source, so a fixed value would mix different sources in a context search. */
const sourceLabels = ['file', 'container', 'container_id', 'stream'];
const labelsMax = 64;
const labelBytesMax = 8192;

export function readConfiguredLabels(field: ConfigField | undefined): Record<string, string> {
  if (field === undefined || field.value === null) return {};
  const labels = field.entries().map(([key, value]) => {
    if (!/^[^\p{Cc}\s=]+$/u.test(key)) value.refuse('is not the name of a label: it has no spaces and no =');
    if (key === 'topic' || sourceLabels.includes(key)) value.refuse('is set by the agent; choose another name');
    return [key, withoutVariables(value)] as const;
  });
  if (labels.length > labelsMax || Buffer.byteLength(labels.flat().join('')) > labelBytesMax)
    field.refuse(`there can be ${labelsMax} labels, of ${labelBytesMax} bytes together`);
  return Object.fromEntries(labels.sort(byKey));
}

/** Other agents expand `${NAME}`. Taken literally it would label records wrongly, or match no file. */
function withoutVariables(field: ConfigField): string {
  const text = field.line();
  if (!/\$\{[A-Za-z_][^{},]*\}/.test(text)) return text;
  return field.refuseValue('has a variable, and those are not expanded; write its value');
}

export function byKey([left]: readonly [string, unknown], [right]: readonly [string, unknown]): number {
  return left < right ? -1 : 1;
}

export function readEncoding(field: ConfigField): string {
  return (
    encodingNamed(field.text().trim()) ??
    field.refuseValue('is not a known encoding, such as utf-8, utf-16le, gbk, shift_jis or latin1')
  );
}

/** Returns an absolute path. */
export function readPath(field: ConfigField, place: LocalPlace | undefined): string {
  return resolve(field, place, (directory) => directory);
}

/** Returns an absolute glob. */
export function readGlob(field: ConfigField, place: LocalPlace | undefined): string {
  if (field.line().endsWith('/')) field.refuseValue(`is a directory; name its files, as in ${field.line()}*.log`);
  return resolve(field, place, escapeGlob);
}

/** A glob without a slash matches a file name in any directory. */
export function readExclusion(field: ConfigField, place: LocalPlace | undefined): string {
  const glob = withoutVariables(field);
  if (!glob.includes('/')) return `/**/${glob}`;
  const whole = glob.endsWith('/') ? `${glob}**` : glob;
  return whole.startsWith('**/') ? `/${whole}` : resolve(field, place, escapeGlob, whole);
}

/** Returns a glob that matches only this path. */
export function escapeGlob(literal: string): string {
  return literal.replaceAll(/[\\*?[\]{}()!]/g, '\\$&');
}

function resolve(
  field: ConfigField,
  place: LocalPlace | undefined,
  escape: (directory: string) => string,
  written = withoutVariables(field),
): string {
  if (written.startsWith('/')) return path.posix.normalize(written);
  if (place === undefined) field.refuseValue('is not an absolute path; begin it with /');
  if (written === '~' || written.startsWith('~/')) return path.join(escape(place.home), written.slice(1));
  if (/^~[\w.-]+\//.test(written)) field.refuseValue('is in another home directory; write the whole path');
  return path.join(escape(place.directory), written);
}

/** Returns `HOST:PORT`. The host defaults to 127.0.0.1. */
export function readListenAddress(field: ConfigField): string {
  const [, host = '127.0.0.1', port] = /^(?:([\w.-]+|\[[\da-f:.]+\]):)?(\d{1,5})$/i.exec(field.text().trim()) ?? [];
  if (port === undefined || Number(port) > 65_535) field.refuseValue('is not HOST:PORT, such as 127.0.0.1:5514');
  return `${host}:${Number(port)}`;
}
