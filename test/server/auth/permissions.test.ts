/** What each method requires, on a real server: a method that is not in the tables here fails. */
import { connect } from 'node:http2';
import { status as grpcStatus } from '@grpc/grpc-js';
import fc from 'fast-check';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { LogboomError } from '../../../src/lib/base/errors.js';
import { streamNameOf } from '../../../src/server/api/wire/stream-name.js';
import { openAuthenticator } from '../../../src/server/auth/authenticator.js';
import { methodTable } from '../../../src/server/api/method-table.js';
import { decodeColdRequest } from '../../../src/server/api/wire/cold-messages.js';
import { methods, type Method, type MethodName } from '../../../src/lib/proto/methods.js';
import { authorizedAppends } from '../../../src/server/api/streams/append-session.js';
import {
  decodeAppendRequest,
  decodeGetContextRequest,
  decodeReadRequest,
  decodeTailRequest,
} from '../../../src/server/api/wire/requests.js';
import { callsOf, type Call } from '../../services/groups/support.js';
import { healthClient, reflectionClient } from '../../support/standard-clients.js';
import {
  authorizationOf,
  protoMethods,
  RawClient,
  reasonOfError,
  startSecuredNode,
} from '../../support/secured-node.js';
import type { TestToken, TestTokens } from '../../support/secured-node.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { batchOf } from '../../support/test-node.js';
import { allBut, byName, tokenWith } from './rights.js';

type Right = 'append' | 'read' | 'admin' | 'erase';

/** By itself, and not derived from the server's table: which single right on a stream, or on the cluster, lets a call in. */
const expected: Readonly<
  Record<MethodName, { readonly stream?: readonly Right[]; readonly cluster?: readonly string[] } | 'any token'>
> = {
  CreateStream: { stream: ['admin'] },
  GetStream: { stream: ['append', 'read', 'admin'] },
  ListStreams: 'any token',
  UpdateStream: { stream: ['admin'] },
  DeleteStream: { stream: ['admin'] },
  GetProducer: { stream: ['append', 'read', 'admin'] },
  FenceProducer: { stream: ['append'] },
  ReadCheckpoint: { stream: ['append', 'read', 'admin'] },
  Append: { stream: ['append'] },
  AppendSession: { stream: ['append'] },
  Read: { stream: ['read'] },
  Tail: { stream: ['read'] },
  GetContext: { stream: ['read'] },
  CreateTopic: { stream: ['admin'] },
  EnsureTopic: { stream: ['append', 'admin'] },
  GetTopic: { stream: ['append', 'read', 'admin'] },
  ListTopics: 'any token',
  UpdateTopic: { stream: ['admin'] },
  DeleteTopic: { stream: ['admin'] },
  ReadTopic: { stream: ['read'] },
  ReadArchive: { stream: ['read'] },
  TailTopic: { stream: ['read'] },
  GetShardPlan: { stream: ['append', 'admin'] },
  // It can delete a shard that a restore has left behind. With `newTopics.right: append`: test/server/api/agents/access.test.ts.
  SyncShard: { stream: ['admin'] },
  GroupHeartbeat: { stream: ['read'] },
  CommitCheckpoints: { stream: ['read'] },
  GetCheckpoints: { stream: ['read', 'admin'] },
  UpdateGroup: { stream: ['admin'] },
  ResetGroup: { stream: ['admin'] },
  // These four name no topic. What they require on a group's topics is tested in test/services/groups/node.test.ts.
  LeaveGroup: 'any token',
  ListGroups: 'any token',
  DescribeGroup: 'any token',
  DeleteGroup: 'any token',
  // It takes both `read` and `admin`. That, and what the next six require on an export's topic: test/services/export/methods.test.ts.
  CreateExport: { stream: [] },
  ListExports: 'any token',
  DescribeExport: 'any token',
  PauseExport: 'any token',
  ResumeExport: 'any token',
  FlushExport: 'any token',
  DeleteExport: 'any token',
  // What these four show of topics that the token may not read is tested in test/services/query.
  Query: { stream: ['read'] },
  FindPatterns: { stream: ['read'] },
  TailQuery: { stream: ['read'] },
  ListSources: { stream: ['read'] },
  CompileSearch: 'any token',
  ExplainEmptySearch: { stream: ['read'] },
  GetSourceContext: { stream: ['read'] },
  SearchShard: { stream: ['read'] },
  ExecuteSql: 'any token',
  SelectShardRanges: { stream: ['read'] },
  LoadShardRange: { stream: ['read'] },
  ApplyRuleGroups: { cluster: ['alerts', 'admin'] },
  DeleteRuleGroups: { cluster: ['alerts', 'admin'] },
  SilenceAlerts: { cluster: ['alerts', 'admin'] },
  EndSilence: { cluster: ['alerts', 'admin'] },
  // What these three show of topics that the token may not read is tested in test/services/alerts/access.test.ts.
  ListRuleGroups: 'any token',
  ListAlerts: 'any token',
  TestRule: { stream: ['read'] },
  ListOwned: { cluster: ['admin'] },
  // What it requires on topics is tested in test/services/owners.
  ChangeOwner: { cluster: ['admin'] },
  // What else these two require and show is tested in test/services/erasure/access.test.ts.
  Erase: { stream: ['erase'] },
  ListErasures: 'any token',
  // These take all three rights, which test/services/recovery tests.
  PlanRecovery: { stream: [] },
  RecoverRecords: { stream: [] },
  RecoverStreams: { stream: [] },
  ApplyIngestRules: { cluster: ['admin'] },
  ListIngestRules: { cluster: ['admin'] },
  DeleteIngestRules: { cluster: ['admin'] },
  // What these four allow on each view is tested in test/services/dashboards.
  ApplyViews: 'any token',
  ListViews: 'any token',
  GetView: 'any token',
  DeleteView: 'any token',
  CreateToken: { cluster: ['access'] },
  ListTokens: { cluster: ['access'] },
  RevokeToken: { cluster: ['access'] },
  SetRole: { cluster: ['access'] },
  ListRoles: { cluster: ['access'] },
  DeleteRole: { cluster: ['access'] },
  ListUsers: { cluster: ['access'] },
  SignOutUser: { cluster: ['access'] },
  RemoveUser: { cluster: ['access'] },
  WhoAmI: 'any token',
  ApplyPipelines: { cluster: ['pipelines'] },
  ListPipelines: { cluster: ['pipelines'] },
  GetPipeline: { cluster: ['pipelines'] },
  DeletePipeline: { cluster: ['pipelines'] },
  RollbackPipeline: { cluster: ['pipelines'] },
  // The token cluster-agent has agentGroups, and nothing else.
  Heartbeat: { cluster: ['agent'] },
  ListAgents: { cluster: ['pipelines', 'read', 'admin'] },
  // With own_view any token will do; the request below is for all of it.
  DescribeCluster: { cluster: ['read', 'admin'] },
  ListPartitions: { cluster: ['read', 'admin'] },
  VerifyPartition: { cluster: ['admin'] },
  CreateSnapshot: { cluster: ['admin'] },
  ListSnapshots: { cluster: ['read', 'admin'] },
  Trim: { cluster: ['admin'] },
  CompareDivergedState: { cluster: ['admin'] },
  ReadDivergedState: { cluster: ['admin'] },
  DeleteDivergedState: { cluster: ['admin'] },
  GiveUpSegments: { cluster: ['admin'] },
  ReindexSegment: { cluster: ['admin'] },
  TransferLeadership: { cluster: ['admin'] },
  Diagnose: { cluster: ['read', 'admin'] },
  DescribeGrowth: 'any token',
  DescribeMembership: { cluster: ['read', 'admin'] },
  AddNode: { cluster: ['admin'] },
  DrainNode: { cluster: ['admin'] },
  RemoveNode: { cluster: ['admin'] },
  ReplaceNode: { cluster: ['admin'] },
  AcceptRollback: { cluster: ['admin'] },
  MovePartition: { cluster: ['admin'] },
  AdoptRepository: { cluster: ['admin'] },
  ForkHistory: { cluster: ['admin'] },
  SetClusterSetting: { cluster: ['admin'] },
};

const requests: Readonly<Record<MethodName, (stream: string) => object>> = {
  CreateStream: (name) => ({ name, ifNotExists: true }),
  GetStream: (name) => ({ name }),
  ListStreams: () => ({}),
  UpdateStream: (name) => ({ name, retentionBytes: 1_000_000 }),
  DeleteStream: (name) => ({ name, expectedEpoch: 1 }),
  GetProducer: (stream) => ({ stream, producerId: 'p' }),
  FenceProducer: (stream) => ({ stream, producerId: 'p' }),
  ReadCheckpoint: (stream) => ({ stream, producerId: 'p' }),
  Append: (stream) => ({ stream, batch: batchOf(['a']) }),
  AppendSession: (stream) => ({ requestId: 1, append: { stream, batch: batchOf(['a']) } }),
  Read: (stream) => ({ stream }),
  Tail: (stream) => ({ stream, fromSeq: 0 }),
  GetContext: (stream) => ({ stream, seq: 0 }),
  CreateTopic: (name) => ({ name, ifNotExists: true }),
  EnsureTopic: (name) => ({ name }),
  GetTopic: (name) => ({ name }),
  ListTopics: () => ({}),
  UpdateTopic: (name) => ({ name, retentionBytes: 1_000_000 }),
  DeleteTopic: (name) => ({ name, expectedEpoch: 1 }),
  ReadTopic: (topic) => ({ topic }),
  ReadArchive: (topic) => ({ topic, archive: 'missing' }),
  TailTopic: (topic) => ({ topic, fromSeq: 0 }),
  GetShardPlan: (name) => ({ name }),
  SyncShard: (name) => ({ name: `${name}#1` }),
  GroupHeartbeat: (topic) => ({ group: 'members', memberId: 'a', topics: [topic] }),
  CommitCheckpoints: (topic) => ({ group: 'g', commits: [{ checkpoint: { topic } }] }),
  GetCheckpoints: (topic) => ({ group: 'g', topics: [topic] }),
  UpdateGroup: (topic) => ({ group: 'g', hold: { topic, bytes: 1 } }),
  ResetGroup: (topic) => ({ group: 'g', topic, seq: 0, dryRun: true }),
  LeaveGroup: () => ({ group: 'none', memberId: 'a' }),
  ListGroups: () => ({}),
  DescribeGroup: () => ({ group: 'none' }),
  DeleteGroup: () => ({ group: 'none' }),
  CreateExport: (topic) => ({ definition: { name: 'web', topic, location: '/nowhere' } }),
  ListExports: () => ({}),
  DescribeExport: () => ({ name: 'none' }),
  PauseExport: () => ({ name: 'none' }),
  ResumeExport: () => ({ name: 'none' }),
  FlushExport: () => ({ name: 'none' }),
  DeleteExport: () => ({ name: 'none' }),
  Query: (topic) => ({ query: '{}', topics: [topic] }),
  FindPatterns: (topic) => ({ query: '{}', topics: [topic] }),
  TailQuery: (topic) => ({ query: '{}', topics: [topic] }),
  ListSources: (topic) => ({ topics: [topic] }),
  CompileSearch: () => ({}),
  ExplainEmptySearch: (topic) => ({ topics: [topic] }),
  GetSourceContext: (topic) => ({ topic, seqs: [0] }),
  SearchShard: (stream) => ({ stream, query: '{}', hits: {} }),
  // Refused before a process is started for each token. Rights on tables are tested in test/services/sql/guard.test.ts.
  ExecuteSql: () => ({ statement: '\0' }),
  SelectShardRanges: (stream) => ({ stream, query: '{}' }),
  LoadShardRange: (stream) => ({ stream }),
  ApplyRuleGroups: () => ({ namespace: 'web', dryRun: true }),
  DeleteRuleGroups: () => ({ namespace: 'none' }),
  SilenceAlerts: () => ({ namespace: 'none', durationMs: 1000 }),
  EndSilence: () => ({ namespace: 'none' }),
  ListRuleGroups: () => ({}),
  ListAlerts: () => ({}),
  ListOwned: () => ({}),
  ChangeOwner: () => ({ owner: 'nobody' }),
  TestRule: (topic) => ({ group: { rules: [{ expr: `{topic="${topic}"}` }] }, startUnixMs: 1000, endUnixMs: 2000 }),
  Erase: (topic) => ({ query: '{}', topics: [topic], dryRun: true }),
  ListErasures: () => ({}),
  PlanRecovery: (topic) => ({ topic, into: topic, beforeUnixMs: 1000 }),
  RecoverRecords: (topic) => ({ topic, into: topic, range: { toSeq: 1 } }),
  RecoverStreams: (topic) => ({ topic, shardCount: 1, streams: [{ shard: 0, manifest: 'm', endSeq: 1 }] }),
  ApplyIngestRules: () => ({}),
  ListIngestRules: () => ({}),
  DeleteIngestRules: () => ({ name: 'none' }),
  ApplyViews: () => ({}),
  ListViews: () => ({}),
  GetView: () => ({ kind: 'search', name: 'none' }),
  DeleteView: () => ({ kind: 'search', name: 'none' }),
  CreateToken: () => ({ name: 'made', rights: { cluster: ['read'] } }),
  ListTokens: () => ({}),
  RevokeToken: () => ({ name: 'none' }),
  SetRole: () => ({ role: { name: 'made', groups: ['a'], rights: { cluster: ['read'] } } }),
  ListRoles: () => ({}),
  DeleteRole: () => ({ name: 'none' }),
  ListUsers: () => ({}),
  SignOutUser: () => ({ name: 'none' }),
  RemoveUser: () => ({ name: 'none' }),
  WhoAmI: () => ({}),
  ApplyPipelines: () => ({
    pipelines: [{ groups: ['web-1'], definition: '{"name":"web","topic":"web-1","files":"/logs/*.log"}' }],
  }),
  ListPipelines: () => ({}),
  GetPipeline: () => ({ name: 'web' }),
  DeletePipeline: () => ({ name: 'none' }),
  RollbackPipeline: () => ({ name: 'web', version: 1 }),
  Heartbeat: (group) => ({ group, id: 'a' }),
  ListAgents: () => ({}),
  DescribeCluster: () => ({}),
  ListPartitions: () => ({}),
  VerifyPartition: () => ({ partition: 1 }),
  CreateSnapshot: () => ({ partition: 1 }),
  ListSnapshots: () => ({ partition: 1 }),
  Trim: () => ({ partition: 1, dryRun: true }),
  CompareDivergedState: () => ({ node: 2, name: '1' }),
  ReadDivergedState: () => ({ node: 2, name: '1' }),
  DeleteDivergedState: () => ({ node: 1, name: '1' }),
  GiveUpSegments: () => ({ partition: 1, dryRun: true }),
  ReindexSegment: () => ({ partition: 1, dryRun: true }),
  TransferLeadership: () => ({ partition: 1, node: 1 }),
  Diagnose: () => ({}),
  DescribeGrowth: () => ({}),
  DescribeMembership: () => ({}),
  AddNode: () => ({ node: 4 }),
  DrainNode: () => ({ node: 1 }),
  RemoveNode: () => ({ node: 1 }),
  ReplaceNode: () => ({ node: 1 }),
  AcceptRollback: () => ({ node: 2 }),
  MovePartition: () => ({ partition: 1, fromNode: 1, toNode: 2 }),
  AdoptRepository: () => ({}),
  ForkHistory: () => ({}),
  SetClusterSetting: () => ({ name: 'moves-max', value: '1' }),
};

const names = [...protoMethods.keys()] as MethodName[];

test('every method of the proto files has a requirement, and no other one has', () => {
  expect(Object.keys(methodTable).toSorted()).toEqual(names.toSorted());
  expect(Object.keys(expected).toSorted()).toEqual(names.toSorted());
});

const on = (rights: readonly Right[], streams = 'web-*'): NonNullable<TestToken['grants']> => [{ streams, rights }];
const tokens: TestTokens = {
  owner: {
    token: 'owner',
    grants: on(['append', 'read', 'admin', 'erase'], '*'),
    cluster: ['read', 'admin', 'pipelines', 'access'],
    agentGroups: ['*'],
  },
  append: { token: 'append', grants: on(['append']) },
  read: { token: 'read', grants: on(['read']) },
  admin: { token: 'admin', grants: on(['admin']) },
  // Everything, but elsewhere.
  elsewhere: { token: 'elsewhere', grants: on(['append', 'read', 'admin'], 'app-*'), agentGroups: ['app-*'] },
  'cluster-read': { token: 'cluster-read', cluster: ['read'] },
  'cluster-admin': { token: 'cluster-admin', cluster: ['admin'] },
  'cluster-pipelines': { token: 'cluster-pipelines', cluster: ['pipelines'] },
  'cluster-alerts': { token: 'cluster-alerts', cluster: ['alerts'] },
  'cluster-access': { token: 'cluster-access', cluster: ['access'] },
  'cluster-agent': { token: 'cluster-agent', agentGroups: ['web-*'] },
  nothing: { token: 'nothing' },
  expired: { token: 'expired', grants: on(['append', 'read', 'admin'], '*'), expires: '2020-01-01' },
};

test('each right lets in to what it is for, on its streams, and to nothing else', async () => {
  const node = await startSecuredNode(tokens);
  const client = new RawClient(node.node.addresses.grpc);
  expect(await client.reasonOf('CreateStream', { name: 'web-1' }, 'owner')).toBe('OK');
  expect(await client.reasonOf('Append', requests.Append('web-1'), 'owner')).toBe('OK');

  // These wait three seconds for the node to ask, so all of their calls wait together.
  const waiting: readonly MethodName[] = ['AddNode', 'ReplaceNode'];
  const later: (() => Promise<void>)[] = [];
  for (const name of names) {
    const request = requests[name]('web-1');
    const ask = (token: string | undefined): Promise<string> => client.reasonOf(name, request, token);
    expect(await ask(undefined), `${name} without a token`).toBe('TOKEN_MISSING');
    expect(await ask('forged'), `${name} with a forged token`).toBe('TOKEN_INVALID');
    expect(await ask('expired'), `${name} with an expired token`).toBe('TOKEN_EXPIRED');
    const rule = expected[name];
    const check = async (token: string): Promise<void> => {
      const isAllowed =
        rule === 'any token' ||
        token === 'owner' ||
        (rule.stream ?? []).includes(token as Right) ||
        (rule.cluster ?? []).some((right) => token === `cluster-${right}`);
      const reason = await ask(token);
      // A deletion of another epoch gets as far as the stream, a snapshot as far as the repository, which is none here, and
      // what needs other nodes as far as the metadata, which knows this one alone.
      const alone = ['NODE_NOT_FOUND', 'REPLICATION_FACTOR_TOO_HIGH', 'QUORUM_WOULD_BE_LOST', 'PLACEMENT_INVALID'];
      const beyond = [
        'STREAM_EPOCH_MISMATCH',
        'REPOSITORY_NOT_CONFIGURED',
        'PIPELINE_NOT_FOUND',
        'GROUP_NOT_FOUND',
        'RULE_GROUP_NOT_FOUND',
        'INGEST_RULES_NOT_FOUND',
        'VIEW_NOT_FOUND',
        'ACCESS_NOT_FOUND',
        'TOKEN_NAME_TAKEN',
        'SQL_INVALID',
        'EXPORT_NOT_FOUND',
        'EXPORT_LOCATION_NOT_ALLOWED',
        ...alone,
      ];
      const outcome = beyond.includes(reason) ? 'OK' : reason;
      expect(outcome, `${name} with ${token}`).toBe(isAllowed ? 'OK' : 'PERMISSION_DENIED');
    };
    for (const token of Object.keys(tokens).filter((each) => each !== 'expired')) {
      if (waiting.includes(name)) later.push(() => check(token));
      else await check(token);
    }
  }
  await Promise.all(later.map((check) => check()));
  const metrics = await node.metrics();
  for (const reason of ['TOKEN_MISSING', 'TOKEN_INVALID', 'TOKEN_EXPIRED', 'PERMISSION_DENIED'])
    expect(metrics).toMatch(new RegExp(`logboom_security_refused_total{[^}]*reason="${reason}"[^}]*} [1-9]`));
  expect(metrics).toMatch(/logboom_security_tokens(\{[^}]*\})? 13/);
});

test('all other rights together do not replace the one that a method needs', async () => {
  const allOf: Partial<Record<MethodName, Right[]>> = {
    CreateExport: ['read', 'admin'],
    PlanRecovery: ['read', 'admin', 'append'],
    RecoverRecords: ['read', 'admin', 'append'],
    RecoverStreams: ['read', 'admin', 'append'],
  };
  const cases = names.flatMap((name) => {
    const rule = expected[name];
    if (rule === 'any token') return [];
    const anyOf = [...(rule.stream ?? []), ...(rule.cluster ?? []).map((right) => `cluster-${right}`)];
    const lacking = allOf[name]?.map((right) => [right]) ?? [anyOf];
    return lacking.map((rights) => ({ name, token: tokenWith(allBut(rights)) }));
  });
  const node = await startSecuredNode({ ...tokens, ...byName(cases.map(({ token }) => token)) });
  const client = new RawClient(node.node.addresses.grpc);
  expect(await client.reasonOf('CreateStream', { name: 'web-1' }, 'owner')).toBe('OK');
  for (const { name, token } of cases)
    expect.soft(await client.reasonOf(name, requests[name]('web-1'), token.token), name).toBe('PERMISSION_DENIED');
});

/** Something that the token `author` has made, with the word `secret` in its query. */
interface Owned {
  readonly title: string;
  /** `named`: it watches pay-1. `pattern`: pay-*. `open`: all that its author may read. */
  readonly watches: 'named' | 'pattern' | 'open';
  /** A panel without a topic watches only its viewer's topics, so every reader sees it. */
  readonly isPublic?: boolean;
  readonly make: (call: Call) => Promise<unknown>;
  readonly look: (call: Call) => Promise<unknown>;
  readonly changes: Readonly<Record<string, (call: Call) => Promise<unknown>>>;
}

function ownedRule(expr: string, watches: Owned['watches'], namespace = 'ops'): Owned {
  const groupOf = (name: string, query: string): object[] => [{ name, rules: [{ alert: 'A', expr: query }] }];
  return {
    ...{ title: `the rule ${expr} in ${namespace}`, watches },
    make: (call) => call('ApplyRuleGroups', { namespace, groups: groupOf('g', expr), replace: true }),
    look: (call) => call('ListRuleGroups', {}),
    changes: {
      'apply again': (call) => call('ApplyRuleGroups', { namespace, groups: groupOf('g', expr) }),
      overwrite: (call) => call('ApplyRuleGroups', { namespace, groups: groupOf('g', 'vector(1)') }),
      'replace the namespace': (call) => call('ApplyRuleGroups', { namespace, groups: [], replace: true }),
      'take over': (call) => call('ChangeOwner', { owner: 'author', kind: 'rules' }),
      'delete the namespace': (call) => call('DeleteRuleGroups', { namespace }),
      delete: (call) => call('DeleteRuleGroups', { namespace, group: 'g' }),
    },
  };
}

function ownedView(panel: object, watches: Owned['watches'], kind = 'dashboard'): Owned {
  const name = { kind, name: 'V' };
  const put = (call: Call, fields: object): Promise<unknown> =>
    call('ApplyViews', {
      views: [{ ...name, panels: [{ title: kind === 'search' ? '' : 'P', ...fields }] }],
      force: true,
    });
  return {
    ...{ title: `the ${kind} ${JSON.stringify(panel)}`, watches, isPublic: watches === 'open' },
    // The second change leaves an earlier version with the same query.
    make: (call) => put(call, { ...panel, columns: ['a'] }).then(() => put(call, panel)),
    look: (call) => call('GetView', { ...name, withEarlier: true }),
    changes: {
      overwrite: (call) => put(call, {}),
      'take over': (call) => call('ChangeOwner', { owner: 'author', kind }),
      delete: (call) => call('DeleteView', name),
    },
  };
}

const ownedExport = (location: string): Owned => ({
  ...{ title: 'the export', watches: 'named' },
  make: (call) =>
    call('CreateExport', {
      definition: { name: 'secret', topic: 'pay-1', format: 'json', location },
      adopt: true,
    }).catch((error: LogboomError) => expect(error.reason).toBe('EXPORT_ALREADY_EXISTS')),
  look: async (call) => [await call('ListExports', {}), await call('ListOwned', {}), await call('Diagnose', {})],
  changes: Object.fromEntries(
    (['PauseExport', 'ResumeExport', 'FlushExport', 'DeleteExport'] as const).map((method) => [
      method,
      (call: Call) => call(method, { name: 'secret' }),
    ]),
  ),
});

test("seeing, changing or deleting another's rule, panel or export takes the right to read what it watches", async () => {
  const lake = await temporaryDirectory();
  const reading = (token: string, ...streams: string[]): TestToken => ({
    token,
    grants: [{ streams, rights: ['read'] }, ...on(['append', 'admin', 'erase'], '*')],
    cluster: ['read', 'admin', 'alerts'],
  });
  // Each has every other right.
  const others: readonly (readonly [TestToken, readonly Owned['watches'][]])[] = [
    [reading('stranger', 'web-*'), []],
    [reading('one-topic', 'pay-1'), ['named']],
    [reading('payments', 'pay-*'), ['named', 'pattern']],
    [reading('colleague', 'web-*', 'pay*'), ['named', 'pattern', 'open']],
  ];
  const { node } = await startSecuredNode(
    byName([reading('author', 'web-*', 'pay-*'), ...others.map(([token]) => token)]),
    [`--export-allowed-locations=${lake}`],
  );
  const as = (token: string): Call => callsOf(() => node.api, { authorization: `Bearer ${token}` });
  const author = as('author');
  await author('CreateTopic', { name: 'pay-1' });
  const objects = [
    ownedRule('{topic="pay-1"} |= "secret"', 'named'),
    ownedRule('{} |= "secret"', 'named', 'ops@tenant=pay-1'),
    ownedRule('{topic=~"pay-.*"} |= "secret"', 'open'),
    ownedRule('count_over_time({} |= "secret" [1m]) > 0', 'open'),
    ownedView({ topic: 'pay-1', query: 'secret' }, 'named'),
    ownedView({ query: '{topic="pay-1"} |= "secret"' }, 'named'),
    ownedView({ query: 'topic:pay-1 secret' }, 'named', 'search'),
    ownedView({ query: 'secret', where: ['topic=pay-1'] }, 'named'),
    ownedView({ query: 'count_over_time({topic=~"pay-.*"} |= "secret" [1m])' }, 'pattern'),
    ownedView({ query: 'secret' }, 'open'),
    ownedExport(`${lake}/pay`),
  ];
  const reasonOf = (work: Promise<unknown>): Promise<string> =>
    work.then(
      () => 'OK',
      ({ reason }: LogboomError) => reason,
    );
  for (const { title, watches, isPublic = false, make, look, changes } of objects) {
    for (const [{ token }, reach] of others) {
      await make(author);
      const isAllowed = reach.includes(watches);
      const isSeen = JSON.stringify(await look(as(token))).includes('secret');
      expect.soft(isSeen, `${token} sees ${title}`).toBe(isAllowed || isPublic);
      for (const [verb, change] of Object.entries(changes)) {
        const expected = isAllowed ? /^OK$/ : /^(PERMISSION_DENIED|EXPORT_NOT_FOUND)$/;
        expect.soft(await reasonOf(change(as(token))), `${token}: ${verb}, ${title}`).toMatch(expected);
        // The colleague may read more than the author, who thus could not take everything back.
        if (isAllowed && verb !== 'PauseExport') await reasonOf(Object.values(changes).at(-1)!(as(token)));
        if (isAllowed) await make(author);
      }
    }
    await Object.values(changes).at(-1)!(author);
  }

  const saved = await author('ApplyViews', { views: [{ kind: 'search', name: 'S', panels: [{ query: 'secret' }] }] });
  expect(saved.changes[0]?.warnings).toEqual([expect.stringContaining('every reader may see its query')]);
  await ownedExport(`${lake}/pay`).make(author);
  await author('PauseExport', { name: 'secret' });
  const pausedFor = async (token: string): Promise<string | undefined> =>
    JSON.stringify((await as(token)('Diagnose', {})).findings.find(({ code }) => code === 'EXPORT_PAUSED'));
  await expect.poll(() => pausedFor('one-topic')).toContain('secret');
  expect(await pausedFor('stranger')).not.toMatch(/secret|pay/);
});

test('a pattern is hidden whatever its author may read, but not from that author', async () => {
  const reading = (token: string, streams: string): TestToken => ({
    token,
    grants: on(['read'], streams),
    cluster: ['read', 'alerts'],
  });
  const staying = [
    reading('shop', 'shop*'),
    reading('pay', 'pay*'),
    { ...reading('root', '*'), cluster: ['admin' as const] },
  ];
  const { node, setTokens } = await startSecuredNode(byName([...staying, { token: 'deploy', cluster: ['admin'] }]));
  const as = (token: string): Call => callsOf(() => node.api, { authorization: `Bearer ${token}` });
  const whoSees = async (look: Owned['look'], word = 'secret'): Promise<string[]> => {
    const seen = staying.map(({ token }) =>
      look(as(token)).then(
        (answer) => (JSON.stringify(answer).includes(word) ? [token] : []),
        () => [],
      ),
    );
    return (await Promise.all(seen)).flat();
  };
  const rule = ownedRule('{topic=~"pay.*"} |= "secret"', 'pattern', 'secret');
  for (const { title, make, look } of [
    rule,
    ownedView({ query: '{topic=~"pay.*"} |= "secret"' }, 'pattern'),
    ownedView({ query: 'topic=pay secret' }, 'pattern', 'search'),
  ]) {
    await make(as('deploy'));
    expect(await whoSees(look), title).toEqual(['pay', 'root']);
  }

  const view = { kind: 'dashboard', name: 'Shop' };
  const own = { title: 'Mine', query: '{topic=~"shop-[ab]"} |= "own-words"' };
  const put = (token: string, ...panels: object[]): Promise<unknown> =>
    as(token)('ApplyViews', { views: [{ ...view, panels }], force: true });
  const look: Owned['look'] = (call) => call('GetView', view);
  await put('shop', own);
  await put('root', { title: 'Added', query: '{topic=~"pay.*"} |= "secret"' }, { ...own, title: 'Renamed' });
  expect([await whoSees(look, 'own-words'), await whoSees(look)]).toEqual([
    ['shop', 'root'],
    ['pay', 'root'],
  ]);
  await put('root', { ...own, title: 'Renamed' });
  await put('shop', own);
  await as('shop')('DeleteView', view);

  await setTokens(byName(staying));
  const ownerLeft: Owned['look'] = async (call) =>
    (await call('Diagnose', {})).findings.filter(({ code }) => code === 'OWNER_LEFT');
  await expect.poll(() => whoSees(ownerLeft)).toEqual(['root']);
  await expect(rule.make(as('pay'))).rejects.toThrow('logboom owner change OLD pay');
  await as('root')('ChangeOwner', { owner: 'deploy', newOwner: 'pay', kind: 'rules' });
  await rule.make(as('pay'));
});

test('a refusal names token, right and stream', async () => {
  const node = await startSecuredNode(tokens);
  const call = new RawClient(node.node.addresses.grpc).open('Read', { stream: 'app-1' }, authorizationOf('read'));
  const error = await call.ended;
  expect(error?.details).toBe('token read does not have the read right on stream app-1');
  expect(error?.code).toBe(7);
});

test('the list of streams holds those on which the token has a right, in full pages', async () => {
  const node = await startSecuredNode(tokens);
  const client = new RawClient(node.node.addresses.grpc);
  for (let number = 10; number < 30; number++) {
    for (const prefix of ['app', 'web', 'zzz'])
      expect(await client.reasonOf('CreateStream', { name: `${prefix}-${number}` }, 'owner')).toBe('OK');
  }
  const list = async (token: string, limit: number): Promise<{ pages: number; names: string[] }> => {
    const found: string[] = [];
    let pageToken = '';
    let pages = 0;
    do {
      const call = client.open('ListStreams', { limit, pageToken }, authorizationOf(token));
      expect(await call.ended).toBeUndefined();
      const answer = call.messages[0] as { streams: { name: string }[]; nextPageToken: string };
      found.push(...answer.streams.map(({ name }) => name));
      ({ nextPageToken: pageToken } = answer);
      // A token of a page holds the name of its last stream.
      const inToken = Buffer.from(pageToken, 'base64url').subarray(5).toString();
      if (pageToken !== '') expect(inToken).toBe(found.at(-1));
      pages++;
    } while (pageToken !== '');
    return { pages, names: found };
  };
  const web = Array.from({ length: 20 }, (_, index) => `web-${index + 10}`);
  for (const limit of [1, 7, 10, 19, 20, 21, 1000])
    expect(await list('read', limit), `pages of ${limit}`).toEqual({ pages: Math.ceil(20 / limit), names: web });
  expect((await list('owner', 1000)).names).toHaveLength(60);
  expect(await list('nothing', 5)).toEqual({ pages: 1, names: [] });
});

test('any token learns who leads and what the limits are; the rest of a node is for those who may look at it', async () => {
  const node = await startSecuredNode(tokens);
  const client = new RawClient(node.node.addresses.grpc);
  const describeWith = async (token: string): Promise<Record<string, unknown>> => {
    const call = client.open('DescribeCluster', { ownView: true }, authorizationOf(token));
    expect(await call.ended).toBeUndefined();
    return call.messages[0] as Record<string, unknown>;
  };
  const told = await describeWith('nothing');
  expect(told['leaders']).toHaveLength(2);
  expect(told['limits']).toMatchObject({ recordBytes: 1_048_576 });
  expect((told['nodes'] as object[])[0]).toMatchObject({ id: 1, dataDirectory: '', walBytes: '0' });
  expect(((await describeWith('cluster-read'))['nodes'] as object[])[0]).toMatchObject({
    dataDirectory: node.directory,
  });
});

test('a session answers for each append: one that is denied does not end it, nor let another one pass', async () => {
  const node = await startSecuredNode(tokens);
  const client = new RawClient(node.node.addresses.grpc);
  for (const name of ['web-1', 'web-2', 'app-1'])
    expect(await client.reasonOf('CreateStream', { name }, 'owner')).toBe('OK');
  const session = client.open('AppendSession', requests.AppendSession('web-1'), authorizationOf('append'));
  const streams = ['web-1', 'app-1', 'web-2', 'web-1', 'app-1', 'app-1', 'web-2'];
  for (const [index, stream] of streams.slice(1).entries())
    session.write({ requestId: index + 2, append: { stream, batch: batchOf(['a']) } });
  await session.until(streams.length);
  session.end();
  expect(await session.ended).toBeUndefined();
  const answers = session.messages as { requestId: string; error?: { reason: string; message: string } }[];
  expect(answers.map(({ requestId }) => requestId)).toEqual(['1', '2', '3', '4', '5', '6', '7']);
  expect(answers.map(({ error }) => error?.reason ?? 'OK')).toEqual(
    streams.map((stream) => (stream === 'app-1' ? 'PERMISSION_DENIED' : 'OK')),
  );
  expect(answers[1]?.error?.message).toBe('token append does not have the append right on stream app-1');
});

test('what strangers may ask of the health service is short: they must not fill the memory of the node', async () => {
  const { node } = await startSecuredNode(tokens);
  const health = healthClient(node.addresses.grpc);
  const codeOf = (service: string): Promise<number> =>
    new Promise((resolve) => {
      health.check({ service }, {}, (error) => resolve(error?.code ?? grpcStatus.OK));
    });
  expect(await codeOf('')).toBe(grpcStatus.OK);
  expect(await codeOf('x'.repeat(2000))).toBe(grpcStatus.RESOURCE_EXHAUSTED);
  health.close();
});

test('health is open, reflection needs a valid token', async () => {
  const node = await startSecuredNode(tokens);
  const address = node.node.addresses.grpc;
  const health = healthClient(address);
  const status = await new Promise<unknown>((resolve, reject) =>
    health.check({}, {}, (error, response) => (error ? reject(error) : resolve(response.status))),
  );
  health.close();
  expect(status).toBe('SERVING');
  for (const version of ['v1', 'v1alpha'] as const) {
    const client = reflectionClient(version, address);
    const open = client.serverReflectionInfo.bind(client) as (
      metadata: object,
    ) => ReturnType<typeof client.serverReflectionInfo>;
    const reasonWith = (token: string | undefined): Promise<string> =>
      new Promise((resolve) => {
        const call = open(authorizationOf(token));
        call.on('error', (error: Parameters<typeof reasonOfError>[0]) => resolve(reasonOfError(error)));
        call.on('data', () => {
          call.removeAllListeners('error').on('error', () => {});
          call.cancel();
          resolve('OK');
        });
        call.write({ listServices: '' });
      });
    expect(await reasonWith(undefined)).toBe('TOKEN_MISSING');
    expect(await reasonWith('forged')).toBe('TOKEN_INVALID');
    expect(await reasonWith('nothing')).toBe('OK');
    client.close();
  }
});

test('of what a stranger sends, nothing is read', async () => {
  const node = await startSecuredNode(tokens);
  const session = connect(`http://${node.node.addresses.grpc}`);
  onTestFinished(() => session.destroy());
  session.on('error', () => {});
  const outcomeOf = (
    headers: Record<string, string>,
  ): Promise<{ readonly status: unknown; readonly isTaken: boolean }> =>
    new Promise((resolve) => {
      const path = '/logboom.v1.StreamService/Append';
      const call = session.request(
        { ':method': 'POST', ':path': path, 'content-type': 'application/grpc', te: 'trailers', ...headers },
        { endStream: false },
      );
      let status: unknown;
      call.on('response', (answer) => (status = answer['grpc-status']));
      // Of a message of a megabyte all but the last byte: who is let in is waited for.
      const part = Buffer.alloc(1_000_000);
      part.writeUInt32BE(1_000_000, 1);
      call.write(part);
      setTimeout(() => {
        resolve({ status, isTaken: status === undefined });
        call.close();
      }, 500);
    });
  expect(await outcomeOf({})).toEqual({ status: '16', isTaken: false });
  expect(await outcomeOf({ authorization: 'Bearer forged' })).toEqual({ status: '16', isTaken: false });
  expect(await outcomeOf({ authorization: 'Bearer append' })).toEqual({ status: undefined, isTaken: true });
});

describe('the stream that is checked is the stream that is used', () => {
  const decoders: Readonly<Record<string, (bytes: Buffer) => { readonly stream: string }>> = {
    Append: decodeAppendRequest,
    Read: decodeReadRequest,
    Tail: decodeTailRequest,
    GetContext: decodeGetContextRequest,
  };
  const cold = ['CreateStream', 'GetStream', 'UpdateStream', 'DeleteStream', 'GetProducer'];
  const name = fc.constantFrom('web-1', 'app-1', '', 'ü', '\u0000');
  /** Messages in pieces, which protobuf allows: of a name that comes twice, the last one counts. */
  const bytesOf = (method: string): fc.Arbitrary<Buffer> =>
    fc
      .array(
        fc.oneof(
          {
            weight: 4,
            arbitrary: name.map((stream) => protoMethods.get(method)!.requestSerialize(namedRequest(method, stream))),
          },
          { weight: 1, arbitrary: fc.uint8Array({ maxLength: 6 }).map((bytes) => Buffer.from(bytes)) },
          { weight: 1, arbitrary: fc.constantFrom(Buffer.from([0x08, 0x01]), Buffer.from([0x0d, 1, 0, 0, 0])) },
        ),
        { maxLength: 4 },
      )
      .map((pieces) => Buffer.concat(pieces));

  const namedRequest = (method: string, stream: string): object =>
    ['Append', 'Read', 'Tail', 'GetContext', 'GetProducer'].includes(method) ? { stream } : { name: stream };

  test.each(Object.keys(decoders))('%s', (method) => {
    let compared = 0;
    fc.assert(
      fc.property(bytesOf(method), (bytes) => {
        let used: string | undefined;
        try {
          used = decoders[method]!(bytes).stream;
        } catch {
          return;
        }
        compared++;
        expect(streamNameOf(bytes)).toBe(used);
      }),
      { numRuns: 1000 },
    );
    expect(compared).toBeGreaterThan(100);
  });

  test('AppendSession, message after message', async () => {
    let compared = 0;
    await fc.assert(
      fc.asyncProperty(fc.array(bytesOf('Append'), { maxLength: 6 }), async (messages) => {
        const checked: string[] = [];
        const used: string[] = [];
        const caller = { ...openAuthenticator.enter('', undefined, () => {}), isUnlimited: false };
        const appends = authorizedAppends(
          { ...caller, require: (_, stream) => void checked.push(stream) },
          {
            answer: async ({ append }) => Buffer.from(String(used.push(decodeAppendRequest(append).stream))),
            close: () => {},
          },
          (error) => error as LogboomError,
        );
        for (const append of messages) {
          const request = { message: append, requestId: Uint8Array.of(0), append };
          const turn = { previous: Promise.resolve(), done: () => {} };
          // What cannot be decoded is refused by whoever carries it out, if not before.
          await appends.answer(request, new AbortController().signal, turn).catch(() => used.push('refused'));
        }
        expect(checked).toHaveLength(used.length);
        for (const [index, stream] of used.entries()) {
          if (stream === 'refused') continue;
          compared++;
          expect(checked[index]).toBe(stream);
        }
      }),
      { numRuns: 1000 },
    );
    expect(compared).toBeGreaterThan(1000);
  });

  test.each(cold)('%s', (method) => {
    let compared = 0;
    fc.assert(
      fc.property(bytesOf(method), (bytes) => {
        let decoded: { name?: string; stream?: string };
        try {
          decoded = decodeColdRequest(methods[method as MethodName] as Method<object>, bytes);
        } catch (error) {
          return void expect(error).toMatchObject({ reason: 'INVALID_ARGUMENT' });
        }
        compared++;
        expect(streamNameOf(bytes)).toBe(decoded.name ?? decoded.stream);
      }),
      { numRuns: 1000 },
    );
    expect(compared).toBeGreaterThan(100);
  });
});

test('a session held the bytes of a message for as long as it lasted', async () => {
  const checked: string[] = [];
  const caller = { ...openAuthenticator.enter('', undefined, () => {}), isUnlimited: false };
  const appends = authorizedAppends(
    { ...caller, require: (_, stream) => void checked.push(stream) },
    { answer: async () => Buffer.alloc(0), close: () => {} },
    (error) => error as LogboomError,
  );
  const bytes = Buffer.from('\n\x03one');
  const answer = (append: Buffer): Promise<Buffer> =>
    appends.answer({ message: append, requestId: Uint8Array.of(0), append }, new AbortController().signal, {
      previous: Promise.resolve(),
      done: () => {},
    });
  await answer(bytes);
  // Who still looks at them takes the next name for the one before.
  bytes.write('two', 2);
  await answer(Buffer.from('\n\x03two'));
  expect(checked).toEqual(['one', 'two']);
});
