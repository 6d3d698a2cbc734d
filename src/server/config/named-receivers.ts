/** The setting `alerts.receivers`. Any of its values may be a secret, so no message quotes one. */
import { parse } from 'yaml';
import * as z from 'zod';
import { httpHeaders, refuse, type Setting } from './setting-kinds.js';

const types = ['slack', 'teams', 'pagerduty', 'webhook'] as const;

export interface NamedReceiver {
  readonly type: (typeof types)[number];
  /** Exactly one of `url` and `urlFile` is not empty. */
  readonly url: string;
  readonly urlFile: string;
  readonly secretFile: string;
  readonly headers: Readonly<Record<string, string>>;
  /** JSON whose strings are templates. It replaces the body that the type has. */
  readonly body?: unknown;
}

export type NamedReceivers = Readonly<Record<string, NamedReceiver>>;

const receiversMax = 64;
const pagerDutyUrl = 'https://events.pagerduty.com/v2/enqueue';

export const isHttpUrl = (text: string): boolean => /^https?:\/\//i.test(text) && URL.canParse(text);

const path = z
  .string('must be a path')
  .refine((text) => !text.includes('://'), 'must be a path, and not a URL')
  .default('');

const fields = {
  type: z.enum(types, `must be one of ${types.join(', ')}`),
  url: z
    .string('must be a URL')
    .refine((text) => text === '' || isHttpUrl(text), 'must be like https://HOST/PATH')
    .default(''),
  urlFile: path,
  secretFile: path,
  headers: httpHeaders('').schema.default({}),
  body: z.record(z.string(), z.json(), 'must be a map, which is sent as JSON, and not a text').optional(),
};

/** Returns the receiver, or what is wrong with it. */
function receiverOf(given: unknown): NamedReceiver | string {
  const result = z
    .strictObject(fields, `must be a map with some of ${Object.keys(fields).join(', ')}`)
    .safeParse(given);
  if (!result.success) return [result.error.issues[0]?.path[0], result.error.issues[0]?.message].join(' ').trim();
  const { type, url, urlFile, secretFile, headers } = result.data;
  if (url !== '' && urlFile !== '') return 'has url and urlFile: keep one of them';
  if (type === 'pagerduty' && secretFile === '') return 'needs secretFile, a file with the integration key';
  if (type === 'pagerduty') return { ...result.data, url: url || (urlFile === '' ? pagerDutyUrl : '') };
  if (url === '' && urlFile === '') return 'needs url or urlFile';
  if (secretFile !== '' && 'authorization' in headers)
    return 'has secretFile, and its headers set Authorization too: keep one of them';
  return result.data;
}

/** A flag or a variable has the map as JSON or YAML. */
function mapOf(raw: unknown): unknown {
  try {
    return typeof raw === 'string' ? (parse(raw, { logLevel: 'error' }) ?? {}) : raw;
  } catch {
    return undefined;
  }
}

export function namedReceivers(description: string): Setting<NamedReceivers> {
  const schema = z.unknown().transform((raw, context): NamedReceivers => {
    const map = z.record(z.string(), z.unknown()).safeParse(mapOf(raw)).data;
    if (map === undefined)
      return refuse(context, 'is not a map from names to receivers, such as {ops: {type: slack, url: URL}}');
    if (Object.keys(map).length > receiversMax) return refuse(context, `has more than ${receiversMax} receivers`);
    const receivers: [string, NamedReceiver][] = [];
    for (const [name, given] of Object.entries(map)) {
      if (!/^[a-z\d][\w.-]{0,63}$/i.test(name))
        return refuse(
          context,
          `has a receiver ${receivers.length + 1} whose name is not 1 to 64 letters, digits, _, . and -`,
        );
      const receiver = receiverOf(given);
      if (typeof receiver === 'string') return refuse(context, `is wrong for the receiver ${name}: ${receiver}`);
      receivers.push([name, receiver]);
    }
    return Object.fromEntries(receivers);
  });
  return { schema, description, default: {}, form: 'map', defaultText: 'none', isSwitch: false, isSecret: true };
}
