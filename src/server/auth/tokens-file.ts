/**
 * The tokens file: YAML (or JSON) that says who may do what. It holds digests of tokens, never tokens.
 *
 * ```yaml
 * version: 1
 * tokens:
 *   - name: web-shipper
 *     sha256: 9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08
 *     expires: 2027-01-01T00:00:00Z      # may be left out
 *     grants:
 *       - streams: web-*                 # or a list
 *         rights: [append, read]
 *     cluster: [read]                    # may be left out
 *     agentGroups: [web]                 # may be left out
 *     rateLimit: 5MB/s                   # may be left out
 *     concurrentQueries: 4               # may be left out
 * ```
 */
import { parseDocument, stringify } from 'yaml';
import * as z from 'zod';
import { parseCalendarTime } from '../../lib/base/calendar-time.js';
import { LogboomError, messageOf } from '../../lib/base/errors.js';
import { nearestName } from '../../lib/base/suggest.js';
import { formatRate, parseRate } from '../../lib/base/units.js';
import {
  clusterPermissions,
  patternFault,
  streamPermissions,
  type ClusterPermission,
  type StreamPermission,
} from './permissions.js';

export interface StreamGrant {
  /** Patterns of stream names; see permissions.ts. */
  readonly streams: readonly string[];
  readonly rights: readonly StreamPermission[];
}

/** A token's entry in the tokens file. */
export interface TokenEntry {
  readonly name: string;
  /** The hash of the token's bytes, in lower-case hexadecimal digits. */
  readonly sha256: string;
  /** Undefined means that the token never expires. */
  readonly expiresUnixMs: number | undefined;
  readonly grants: readonly StreamGrant[];
  readonly cluster: readonly ClusterPermission[];
  /** Patterns of the agent groups for which the token may send heartbeats and fetch pipelines. */
  readonly agentGroups?: readonly string[] | undefined;
  /**
   * The bytes per second that the token may append on each node. Here and in `concurrentQueries`, undefined means no
   * limit.
   */
  readonly rateLimit?: number | undefined;
  readonly concurrentQueries?: number | undefined;
}

/** What a token or a role allows. */
export type Rights = Omit<TokenEntry, 'name' | 'sha256' | 'expiresUnixMs'>;

const formatVersion = '1';
const tokensMax = 10_000;
const itemsMax = 1000;
const shownProblemsMax = 20;

const nameSchema = z
  .string()
  .regex(/^[\p{L}\p{Nd}][\p{L}\p{M}\p{Nd}._\-/:@]{0,127}$/u, 'is not a name: 1 to 128 letters, digits and . _ - / : @');

const patternSchema = z.string().superRefine((pattern, context) => {
  const fault = patternFault(pattern);
  if (fault !== undefined) context.addIssue({ code: 'custom', message: fault });
});

const patternsSchema = (what: string): z.ZodType<string[]> =>
  z
    .union([z.string(), z.array(z.string())], `must be a pattern of ${what} names, or a list of them`)
    .transform((given) => (typeof given === 'string' ? [given] : given))
    .pipe(z.array(patternSchema).min(1, 'is empty').max(itemsMax));

const grantSchema = z.strictObject({
  streams: patternsSchema('stream'),
  rights: z.array(z.enum(streamPermissions)).min(1, 'is empty').max(itemsMax),
});

const expirySchema = z.string().transform((text, context) => {
  // The local time zone is not used, because it may differ between nodes.
  const atMs = parseCalendarTime(text);
  if (typeof atMs === 'number') return atMs;
  context.addIssue({
    code: 'custom',
    message: atMs?.problem ?? 'is not a time such as 2027-01-31 or 2027-01-31T12:00:00Z (UTC, or with an offset)',
  });
  return z.NEVER;
});

const rateSchema = z.string().transform((text, context) => {
  const rate = parseRate(text);
  if (typeof rate === 'number') return rate || undefined;
  context.addIssue({ code: 'custom', message: rate.problem });
  return z.NEVER;
});

const queriesSchema = z
  .string()
  .regex(/^([1-9]\d{0,8}|none)$/, 'is not a whole number from 1, or none')
  .transform((text) => (text === 'none' ? undefined : Number(text)));

const entrySchema = z.strictObject({
  name: nameSchema,
  sha256: z
    .string()
    .regex(/^[0-9A-Fa-f]{64}$/, 'is not a SHA-256 digest: 64 hexadecimal digits')
    .transform((digest) => digest.toLowerCase()),
  expires: expirySchema.optional(),
  grants: z.array(grantSchema).max(itemsMax).default([]),
  cluster: z.array(z.enum(clusterPermissions)).max(itemsMax).default([]),
  agentGroups: patternsSchema('group').optional(),
  rateLimit: rateSchema.optional(),
  concurrentQueries: queriesSchema.optional(),
});

const fileSchema = z.strictObject({
  version: z.literal(formatVersion, `must be ${formatVersion}`),
  tokens: z.array(entrySchema).max(tokensMax),
});

/** @throws LogboomError CONFIGURATION_INVALID naming the file and everything that is wrong with it */
export function parseTokensFile(path: string, text: string): readonly TokenEntry[] {
  const parsed = fileSchema.safeParse(readYaml(path, text), { reportInput: true });
  if (!parsed.success) return refuse(path, parsed.error.issues.flatMap(problemsOf));
  const entries = parsed.data.tokens.map(({ expires, ...entry }): TokenEntry => ({ ...entry, expiresUnixMs: expires }));
  const repetitions = [...repeated(entries, 'name'), ...repeated(entries, 'sha256')];
  return repetitions.length === 0 ? entries : refuse(path, repetitions);
}

/** Returns the problems for which a node would refuse the entry. Each names its field. */
export function entryProblems(entry: TokenEntry): string[] {
  const parsed = entrySchema.safeParse(plainEntry(entry), { reportInput: true });
  return parsed.success ? [] : parsed.error.issues.flatMap(problemsOf);
}

function readYaml(path: string, text: string): unknown {
  // Every scalar is text: a name that looks like a number stays a name.
  const document = parseDocument(text, { schema: 'failsafe', uniqueKeys: true });
  const [error] = document.errors;
  if (error)
    return refuse(path, [`is neither YAML nor JSON: ${(error.message.split('\n')[0] ?? '').replace(/:$/, '')}`]);
  try {
    return document.toJS({ maxAliasCount: 100 });
  } catch (failure) {
    return refuse(path, [messageOf(failure)]);
  }
}

function refuse(path: string, problems: readonly string[]): never {
  const shown = problems.slice(0, shownProblemsMax);
  const more = problems.length > shown.length ? [`and ${problems.length - shown.length} more`] : [];
  throw new LogboomError('CONFIGURATION_INVALID', `the tokens file ${path}: ${[...shown, ...more].join('; ')}`, {
    facts: { setting: 'security.tokensFile', file: path, problems: problems.length },
  });
}

const knownFields = [
  'version',
  'tokens',
  'name',
  'sha256',
  'expires',
  'grants',
  'cluster',
  'agentGroups',
  'rateLimit',
  'concurrentQueries',
  'streams',
  'rights',
];

function problemsOf(issue: z.core.$ZodIssue): string[] {
  const at = issue.path.reduce<string>(
    (path, key) => (typeof key === 'number' ? `${path}[${key}]` : path === '' ? String(key) : `${path}.${String(key)}`),
    '',
  );
  if (issue.code === 'unrecognized_keys') {
    return issue.keys.map((key) => {
      const near = nearestName(key, knownFields);
      const suggestion = near === undefined ? '' : `; did you mean ${near}?`;
      return `${at === '' ? '' : `${at}: `}field ${JSON.stringify(key)} is unknown${suggestion}`;
    });
  }
  const where = at === '' ? 'the content' : at;
  if (issue.code === 'invalid_value' && issue.input !== undefined && at !== 'version')
    return [`${where} is ${JSON.stringify(issue.input)}; it must be ${issue.values.map(String).join(' or ')}`];
  if (issue.code === 'invalid_type')
    return [`${where} ${issue.input === undefined ? 'is missing' : `must be ${articleOf(issue.expected)}`}`];
  return [`${where} ${issue.message}`];
}

const articleOf = (type: string): string =>
  ({ array: 'a list', object: 'a set of fields', string: 'text' })[type] ?? type;

function repeated(entries: readonly TokenEntry[], field: 'name' | 'sha256'): string[] {
  const first = new Map<string, number>();
  return entries.flatMap((entry, index) => {
    const earlier = first.get(entry[field]);
    if (earlier === undefined) first.set(entry[field], index);
    return earlier === undefined ? [] : [`tokens[${index}].${field} is the same as in tokens[${earlier}]`];
  });
}

/** Formats the entry as YAML, indented as an item of `tokens`. */
export function formatTokenEntry(entry: TokenEntry): string {
  return stringify([plainEntry(entry)], { lineWidth: 0 })
    .trimEnd()
    .replaceAll(/^(?=.)/gm, '  ')
    .concat('\n');
}

/**
 * Returns the file's text with the entry added, keeping comments and all other content. `text` is empty for a new file.
 *
 * @throws LogboomError CONFIGURATION_INVALID if the file or the entry is invalid, or the entry conflicts with an
 *   existing one
 */
export function withTokenEntry(path: string, text: string, entry: TokenEntry): string {
  const changed = text.trim() === '' ? `version: 1\ntokens:\n${formatTokenEntry(entry)}` : addedTo(path, text, entry);
  parseTokensFile(path, changed);
  return changed;
}

function addedTo(path: string, text: string, entry: TokenEntry): string {
  parseTokensFile(path, text);
  const document = parseDocument(text, { schema: 'failsafe' });
  document.addIn(['tokens'], document.createNode(plainEntry(entry)));
  return document.toString({ lineWidth: 0 });
}

function plainEntry(entry: TokenEntry): object {
  const { name, sha256, expiresUnixMs, grants, cluster, agentGroups, rateLimit, concurrentQueries } = entry;
  return {
    name,
    sha256,
    ...(expiresUnixMs === undefined ? {} : { expires: new Date(expiresUnixMs).toISOString() }),
    ...(grants.length === 0 ? {} : { grants: grants.map(({ streams, rights }) => ({ streams, rights })) }),
    ...(cluster.length === 0 ? {} : { cluster }),
    ...(agentGroups === undefined ? {} : { agentGroups }),
    ...(rateLimit && { rateLimit: formatRate(rateLimit) }),
    ...(concurrentQueries && { concurrentQueries: String(concurrentQueries) }),
  };
}
