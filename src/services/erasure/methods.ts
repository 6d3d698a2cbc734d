/** Implements Erase and ListErasures, and checks which records and counts the caller may erase or see. */
import { invalidField, LogboomError } from '../../lib/base/errors.js';
import { nextIdentity } from '../../lib/base/ports/random.js';
import { auditTopics, isSystemStream, topicOfStream } from '../../lib/base/shards.js';
import type { Init } from '../../lib/proto/codec.js';
import type * as messages from '../../lib/proto/generated/logboom/v1/erasures.js';
import type { Audit, CallContext } from '../../server/api/index.js';
import type { Caller } from '../../server/auth/authenticator.js';
import { limits } from './common/limits.js';
import type { ErasureSearch, ShardPositions } from './common/ports.js';
import { erasureOf, erasuresOf, inChunks, isOpen, type StoredErasure, type TopicCount } from './common/table.js';
import type { ErasureCoordinator, ErasureCoordinatorParts } from './removal/coordinator.js';

export interface MethodParts extends Pick<ErasureCoordinatorParts, 'environment' | 'table' | 'clusterId'> {
  readonly search: ErasureSearch | undefined;
  /** @throws LogboomError NOT_LEADER, SHUTTING_DOWN */
  readonly coordinator: () => ErasureCoordinator;
  readonly partitionOf: (stream: string) => number;
  readonly audit: Pick<Audit, 'record'>;
}

const eraseRight = { on: 'stream', anyOf: ['erase'] } as const;
const sparedNamedMax = 10;

export async function erase(
  parts: MethodParts,
  request: messages.EraseRequest,
  context: CallContext,
): Promise<Init<messages.EraseResponse>> {
  const { search, environment, table } = parts;
  const { caller, signal } = context;
  if (search === undefined) throw new LogboomError('UNIMPLEMENTED', 'this node cannot search');
  if (request.purgeOnly && (request.query !== '' || request.topics.length === 0))
    throw invalidField('purge_only', 'A purge takes topics, and no query.');
  const named = await search.topicsNamed(request, signal);
  for (const topic of named) requireErasable(caller, topic);
  const found = await search.find(request, context);
  const topics = countsOf(named, found.shards);
  // Skipping matches that the caller can see would leave it believing that they are gone.
  for (const { topic } of topics) caller.require(eraseRight, topic);
  const shards = found.shards.filter(({ stream }) => caller.mayOn(stream, eraseRight.anyOf));
  // An erasure without a match still needs the permission, because it is stored and audited.
  if (named.length + shards.length === 0) caller.require(eraseRight, topicOfStream(found.shards[0]?.stream ?? '*'));
  const records = topics.reduce((sum, topic) => sum + topic.records, 0);
  // Even the list of topics with a match, or a count of zero, reveals something of their content.
  const isBlind = shards.some(({ stream }) => !caller.mayOn(stream, ['read']));
  const shown = topics.filter(({ topic }) => named.includes(topic) || caller.mayOn(topic, ['read']));
  const counts = {
    ...shownCounts(caller, { records, topics: shown }),
    ...(isBlind && { records: undefined }),
    others: found.others,
    missingTopics: found.missingTopics ?? [],
  };
  const remains = sparedSentences(found.spared ?? []);
  if (request.dryRun) return { ...counts, remains, samples: found.samples, scopeToken: found.scopeToken };

  signal.throwIfAborted();
  const chunks = inChunks(request.purgeOnly ? shards : inPartitionsWithMatches(parts, shards));
  const erasure: StoredErasure = {
    id: nextIdentity(environment.random).toString(16).padStart(14, '0'),
    token: caller.name ?? '',
    askedUnixMs: Math.floor(environment.clock.wallMs()),
    records,
    topics: topics.slice(0, limits.listedTopicsMax),
    startUnixNanos: request.startUnixNanos,
    endUnixNanos: request.endUnixNanos,
    chunks: chunks.length,
    isNarrow: !request.purgeOnly,
    ...(remains.length > 0 && { remains }),
  };
  const coordinator = parts.coordinator();
  const event = {
    action: 'erase',
    topics: erasure.topics.map(({ topic }) => topic),
    erasure: erasure.id,
    records,
  } as const;
  await coordinator.begin(erasure, chunks, () => parts.audit.record(event, context));
  // An error here would make the caller erase again. So if the replica has stopped or moved, the response has an older
  // state.
  const newest = await table.readApplied().catch(() => undefined);
  const stored = (newest && erasureOf(newest.entries, erasure.id)) ?? { ...erasure, hiddenIn: parts.clusterId() };
  return { ...counts, erasure: { ...messageOf(coordinator, caller, stored), records: counts.records } };
}

export async function listErasures(
  parts: MethodParts,
  { id }: messages.ListErasuresRequest,
  { caller, signal }: CallContext,
): Promise<Init<messages.ListErasuresResponse>> {
  const coordinator = parts.coordinator();
  const maySee = ({ token, topics }: StoredErasure): boolean =>
    token === caller.name ||
    caller.mayOnCluster(['read', 'admin']) ||
    (topics.length > 0 && topics.every(({ topic }) => caller.mayOn(topic, eraseRight.anyOf)));
  const { entries } = await parts.table.read(signal);
  const listed = erasuresOf(entries).filter((erasure) => (id === '' || erasure.id === id) && maySee(erasure));
  return { erasures: listed.map((erasure) => messageOf(coordinator, caller, erasure)) };
}

/** Returns one sentence at most, because an erasure's entry has a bounded size. */
function sparedSentences(spared: readonly string[]): string[] {
  if (spared.length === 0) return [];
  const more = spared.length > sparedNamedMax ? ` and ${spared.length - sparedNamedMax} more` : '';
  return [
    `The snapshots of a replicated state stay, and may have the text: ${spared.slice(0, sparedNamedMax).join(', ')}${more}. ` +
      'Erasing one would destroy its whole state. See "Erasing a person" in docs/read/state.md.',
  ];
}

/** An erasure is finished only when every node has caught up. */
function behindSentences(erasure: StoredErasure): string[] {
  if (!isOpen(erasure) || !erasure.behind?.length) return [];
  return [
    `Node ${erasure.behind.join(', ')} did not confirm that the records are hidden. Until it catches up, it may show them ` +
      'to stale and bounded reads, and to later pages of a search. `logboom status` says what is wrong with it.',
  ];
}

function requireErasable(caller: Caller, topic: string): void {
  if (isSystemStream(topic)) throw invalidField('topics', 'Records of a system stream cannot be erased.');
  if (auditTopics.includes(topicOfStream(topic)))
    throw invalidField('topics', `Records of ${topicOfStream(topic)} cannot be erased.`);
  caller.require(eraseRight, topic);
}

/** A shard without a match stays in such a partition, whose removal then covers what retention has deleted from it. */
function inPartitionsWithMatches({ partitionOf }: MethodParts, shards: readonly ShardPositions[]): ShardPositions[] {
  const touched = new Set(shards.filter(({ ranges }) => ranges.length > 0).map(({ stream }) => partitionOf(stream)));
  return shards.filter(({ stream }) => touched.has(partitionOf(stream)));
}

/** Counts the matches in each topic that is named or has a match. */
function countsOf(named: readonly string[], shards: readonly ShardPositions[]): TopicCount[] {
  const counts = new Map(named.map((topic) => [topic.slice(0, 255), 0]));
  for (const { stream, ranges } of shards) {
    const records = ranges.reduce((sum, seq, at) => (at % 2 === 0 ? sum - seq : sum + seq), 0);
    if (records > 0) counts.set(topicOfStream(stream), (counts.get(topicOfStream(stream)) ?? 0) + records);
  }
  return [...counts].map(([topic, records]) => ({ topic, records }));
}

/** Counts reveal a topic's content, so they require the permission to read it. */
function shownCounts(
  caller: Caller,
  { records, topics }: Pick<StoredErasure, 'records' | 'topics'>,
): Pick<Init<messages.Erasure>, 'records' | 'topics'> {
  const mayRead = ({ topic }: TopicCount): boolean => caller.mayOn(topic, ['read']);
  return {
    records: topics.every(mayRead) ? records : undefined,
    topics: topics.map((count) => (mayRead(count) ? count : { topic: count.topic })),
  };
}

function messageOf(coordinator: ErasureCoordinator, caller: Caller, erasure: StoredErasure): Init<messages.Erasure> {
  const { id, token, askedUnixMs, finishedUnixMs, startUnixNanos, endUnixNanos, exports } = erasure;
  const remains = [...(erasure.remains ?? []), ...behindSentences(erasure)];
  const fields = { id, token, askedUnixMs, finishedUnixMs, startUnixNanos, endUnixNanos, exports, remains };
  return { ...fields, ...shownCounts(caller, erasure), ...stateOf(coordinator, erasure) };
}

function stateOf(
  coordinator: ErasureCoordinator,
  erasure: StoredErasure,
): Pick<messages.Erasure, 'state' | 'waitsFor'> {
  if (erasure.isInterrupted)
    return { state: 'interrupted', waitsFor: 'Some of its matches can still be read. Ask again.' };
  if (!isOpen(erasure)) return { state: 'done', waitsFor: '' };
  return { state: coordinator.isHidden(erasure) ? 'removing' : 'hiding', waitsFor: coordinator.waitsFor(erasure) };
}
