/** Finds the rules, exports and dashboards whose owners have left, and gives them to others. See docs/operate/audit.md. */
import * as z from 'zod';
import { invalidField, LogboomError } from '../../lib/base/errors.js';
import { fourthFeatureLevel, requireFeatureLevel } from '../../lib/base/feature-level.js';
import type { ChangeOwnerRequest, Owned } from '../../lib/proto/generated/logboom/v1/owners.js';
import { finding, serveLeaderCall, serveLeaderFindings } from '../../server/api/index.js';
import type {
  CallContext,
  FetchFindings,
  NamingFinding,
  NodeService,
  NodeServiceParts,
  OwnedItem,
  OwnedItems,
  ServiceMethods,
} from '../../server/api/index.js';
import type { Authenticator, Caller } from '../../server/auth/authenticator.js';
import { mayWatch, type Watched } from '../../server/auth/watching.js';

const itemSchema = z.object({
  kind: z.string(),
  key: z.string(),
  name: z.string(),
  owner: z.string(),
  topics: z.array(z.string()).readonly(),
  patterns: z.array(z.string()).readonly().optional(),
  isOpen: z.boolean(),
});
const changeSchema = z.object({ item: itemSchema, to: z.string(), by: z.string() });

/** One service's items, as any node reaches them. */
interface Source {
  readonly findings: FetchFindings;
  list(signal: AbortSignal): Promise<OwnedItem[]>;
  give(change: z.infer<typeof changeSchema>, signal: AbortSignal): Promise<unknown>;
}

const kinds = ['rules', 'export', 'dashboard', 'search'];

/** A dashboard works as well without its owner, so it is no finding. */
const consequences = [
  { kind: 'rules', severity: 'degraded', what: 'rules are not evaluated, because their owner has left' },
  { kind: 'export', severity: 'note', what: 'exports go on, although their owner has left' },
] as const;
const namedMax = 3;

const watchedBy = ({ topics, patterns, isOpen, owner }: OwnedItem): Watched => ({
  topics,
  patterns,
  isOpen,
  author: owner,
});

export class OwnerService implements NodeService<'OwnerService'> {
  readonly methods: ServiceMethods<'OwnerService'> = {
    listOwned: async (_, { signal, caller }) => ({
      items: (await this.#list(signal))
        .filter(({ item }) => mayWatch(caller, watchedBy(item)))
        .map(({ item }) => this.#shown(item)),
    }),
    changeOwner: async (...call) => ({ items: await this.#change(...call) }),
  };

  readonly #parts: NodeServiceParts;
  readonly #authenticator: Authenticator;
  readonly #sources: readonly Source[];

  constructor(parts: NodeServiceParts, authenticator: Authenticator, owned: readonly OwnedItems[]) {
    this.#parts = parts;
    this.#authenticator = authenticator;
    this.#sources = owned.map((items) => this.#serve(items));
  }

  readonly findings: FetchFindings = async (context) =>
    this.#authenticator.isOpen ? [] : (await Promise.all(this.#sources.map((each) => each.findings(context)))).flat();

  /** The service has no background work. */
  stop(): void {}

  #serve(items: OwnedItems): Source {
    const { cluster, services, drain } = this.#parts;
    const { stream } = items;
    const prefix = stream.slice(1);
    const list = serveLeaderCall<null, OwnedItem[]>(cluster, {
      name: `${prefix}-owned`,
      request: z.null(),
      answer: z.array(itemSchema),
      handle: (_, signal) => items.list(signal),
    });
    const give = serveLeaderCall(cluster, {
      name: `${prefix}-give`,
      request: changeSchema,
      answer: z.null(),
      handle: async ({ item, to, by }, signal) => {
        const { kind, name, topics, owner: from } = item;
        await items.give(item, to, signal);
        await services.audit.record({ action: 'change-owner', topics, kind, name, from, to }, { caller: { name: by } });
        return null;
      },
    });
    return {
      list: (signal) => list(services.router.partitionOf(stream), null, signal),
      give: (change, signal) => give(services.router.partitionOf(stream), change, signal),
      findings: serveLeaderFindings(this.#parts, {
        stream,
        name: `${prefix}-owner-findings`,
        featureLevel: fourthFeatureLevel,
        collect: async () => findingsOf((await items.list(drain)).filter((item) => this.#shown(item).ownerLeft)),
      }),
    };
  }

  async #list(signal: AbortSignal): Promise<{ readonly item: OwnedItem; readonly source: Source }[]> {
    requireFeatureLevel('managing owners', fourthFeatureLevel, this.#parts.cluster.featureLevel());
    const lists = this.#sources.map(async (source) => (await source.list(signal)).map((item) => ({ item, source })));
    const orderOf = ({ kind, name }: OwnedItem): string => `${kind} ${name}`;
    return (await Promise.all(lists)).flat().sort((a, b) => (orderOf(a.item) < orderOf(b.item) ? -1 : 1));
  }

  /** A node whose copy of the tokens is stale cannot tell who has left, so `readRightsOf` throws there. */
  #shown({ kind, name, owner }: OwnedItem): Owned {
    // An export or dashboard that never had an owner works without one, but a rule reads with its owner's rights.
    const needsOwner = !this.#authenticator.isOpen && (owner !== '' || kind === 'rules');
    return { kind, name, owner, ownerLeft: needsOwner && this.#authenticator.readRightsOf?.(owner) === undefined };
  }

  async #change(
    { owner, newOwner, kind, name }: ChangeOwnerRequest,
    { caller, signal }: CallContext,
  ): Promise<Owned[]> {
    if (caller.name === undefined)
      throw invalidField('new_owner', 'there are no owners without tokens; set security.tokensFile');
    if (kind !== '' && !kinds.includes(kind)) throw invalidField('kind', `the kind must be one of ${kinds.join(', ')}`);
    const named = newOwner || caller.name;
    // The console and `whoami` show a person's name without the prefix.
    const to = this.#authenticator.readRightsOf?.(named) === undefined ? `user=${named}` : named;
    const mayRead = this.#authenticator.readRightsOf?.(to);
    if (mayRead === undefined)
      throw invalidField(
        'new_owner',
        'the new owner is unknown; name a valid token, or a person of `logboom user list`',
      );
    const chosen = (await this.#list(signal)).filter(
      ({ item }) => item.owner === owner && item.kind === (kind || item.kind) && item.name === (name || item.name),
    );
    for (const { item } of chosen) requireGivable(item, caller, to, mayRead);
    for (const { item, source } of to === owner ? [] : chosen) await source.give({ item, to, by: caller.name }, signal);
    return chosen.map(({ item }) => ({ kind: item.kind, name: item.name, owner: to, ownerLeft: false }));
  }
}

/** The caller must be allowed all that the item will do. Otherwise it could write a rule, and have it read with another's rights. */
function requireGivable(item: OwnedItem, caller: Caller, to: string, mayRead: (topic: string) => boolean): void {
  const what = `${item.kind} ${JSON.stringify(item.name)}`;
  for (const topic of item.topics) {
    caller.require({ on: 'stream', anyOf: ['read'] }, topic);
    if (item.kind === 'export') caller.require({ on: 'stream', anyOf: ['admin'] }, topic);
    // A view reads for its viewer, so its owner needs no right.
    const isView = item.kind === 'dashboard' || item.kind === 'search';
    if (!isView && !mayRead(topic))
      throw invalidField('new_owner', `${to} cannot own the ${what} without the read right on ${topic}`);
  }
  // Only a pattern that matches every topic matches `*`.
  if (caller.mayOn('*', ['read']) || (mayWatch(caller, watchedBy(item)) && (!item.isOpen || to === caller.name)))
    return;
  // The caller may not be allowed to see the item's name.
  const message =
    `something of the kind ${item.kind} names no exact topic, so this change needs the read right on *; ` +
    'to change the rest, choose it by its kind or name';
  throw new LogboomError('PERMISSION_DENIED', message, {
    facts: { token: caller.name ?? '', right: 'read', stream: '*' },
  });
}

function findingsOf(left: readonly OwnedItem[]): NamingFinding[] {
  return consequences.flatMap(({ kind, severity, what }) => {
    const items = left.filter((item) => item.kind === kind);
    const names = items.map(({ name }) => name);
    if (names.length === 0) return [];
    const whole = finding({
      code: 'OWNER_LEFT',
      severity,
      what: `${what}: ${names.slice(0, namedMax).join(', ')}${names.length > namedMax ? ', ...' : ''}`,
      action: '`logboom owner list` shows them, and `logboom owner change OLD NEW` gives them to another.',
      details: { kind, count: String(names.length) },
    });
    return {
      ...whole,
      naming: { watched: items.slice(0, namedMax).map(watchedBy), unnamed: { what } },
    };
  });
}
