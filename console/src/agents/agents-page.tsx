import './agents.css';
import type { JSX } from 'preact';
import { listAll } from '../lib/api.js';
import { formatAgo, formatBytes, formatCount } from '../lib/format.js';
import { hrefOf, useRoute } from '../lib/router.js';
import { sumOf } from '../lib/sum.js';
import { useLoad } from '../lib/use-load.js';
import { CodeBlock } from '../ui/controls.js';
import { Icon } from '../ui/icon.js';
import { Badge, Card, Page, Stat } from '../ui/layout.js';
import { Denied } from '../ui/denied.js';
import { Await, Empty } from '../ui/states.js';
import { none, Table, type Column } from '../ui/table.js';
import { Text } from '../ui/text.js';
import { groupsOf, isTroubled, lagOf, problemsOf, type Agent, type AgentPipeline, type Pipeline } from './agents.js';
import { LedgerCard } from './ledger-card.js';
import { PipelinesCard } from './pipelines-card.js';
import { Wizard } from './wizard.js';

const refreshMs = 3000;

export function AgentsPage(): JSX.Element {
  const { segments, params } = useRoute();
  const agents = useLoad((signal) => listAll<Agent>('/v1/agents', 'agents', { signal }), [], { refreshMs });
  const pipelines = useLoad((signal) => listAll<Pipeline>('/v1/pipelines', 'pipelines', { signal }), [], { refreshMs });
  const denial = pipelines.error?.status === 403 ? pipelines.error : undefined;
  const known = denial === undefined ? (pipelines.data ?? []) : [];
  if (segments[1] === 'new') {
    if (denial !== undefined) return <Denied title="This token may not create pipelines" error={denial} />;
    return <Wizard groups={groupsOf(agents.data ?? [], known)} pipelines={known} />;
  }
  const mayManage = denial === undefined && pipelines.data !== undefined;
  const actions = mayManage && (
    <a class="button primary" href={hrefOf(['agents', 'new'])}>
      <Icon name="plus" />
      New pipeline
    </a>
  );
  return (
    <Page title="Agents" actions={actions}>
      {agents.error?.status === 403 ? (
        <Denied title="This token may not see agents" error={agents.error} />
      ) : (
        <Await loaded={agents}>{(all) => <Fleet agents={all} pipelines={known} group={params.get('group')} />}</Await>
      )}
      {denial === undefined && <PipelinesCard loaded={pipelines} />}
      <LedgerCard />
    </Page>
  );
}

interface FleetProps {
  readonly agents: readonly Agent[];
  readonly pipelines: readonly Pipeline[];
  /** Whose agents are listed. */
  readonly group: string | null;
}

function Fleet({ agents, pipelines, group }: FleetProps): JSX.Element {
  if (agents.length === 0)
    return (
      <div class="card">
        <Empty icon="agents" title="No agent has joined a group">
          <p>
            An agent without a group sends its lines all the same, but is not listed here: see{' '}
            <a href={hrefOf(['topics'])}>Topics</a>, or run <code>logboom agent status</code> on its machine. With a
            group, it reports here and runs that group’s pipelines:
          </p>
          <CodeBlock code="logboom agent --group web --allow-path /var/log" />
        </Empty>
      </div>
    );
  const groups = groupsOf(agents, pipelines).map((name) => groupOf(name, agents, pipelines));
  const listed = agents
    .filter((agent) => group === null || agent.group === group)
    .toSorted((one, other) => Number(isTroubled(other)) - Number(isTroubled(one)));
  const title = group === null ? 'All agents' : <Text value={`Agents of ${group}`} />;
  return (
    <>
      <div class="stats">
        <Stat label="Groups" value={formatCount(groups.length)} />
        <Stat label="Agents" value={formatCount(agents.length)} />
        <Stat label="Silent or failing" value={formatCount(agents.filter(isTroubled).length)} />
        <Stat label="Lag" value={formatBytes(sumOf(agents, lagOf))} />
      </div>
      <Card title="Groups" flush>
        <Table label="Groups of agents" items={groups} columns={groupColumns} />
      </Card>
      <Card
        title={title}
        description="Lag is the bytes that an agent had seen but not yet stored at its last heartbeat."
        actions={group !== null && <a href={hrefOf(['agents'])}>Show all</a>}
        flush
      >
        <Table label="Agents" items={listed} columns={agentColumns} empty="No agent of this group has reported." />
      </Card>
    </>
  );
}

interface Group {
  readonly name: string;
  readonly agents: readonly Agent[];
  readonly pipelines: readonly string[];
}

function groupOf(name: string, all: readonly Agent[], pipelines: readonly Pipeline[]): Group {
  const agents = all.filter(({ group }) => group === name);
  // An agent lists its group's pipelines too, also for a token that may not see their definitions.
  const attached =
    agents[0]?.pipelines.filter((pipeline) => pipeline.wanted_version > 0) ??
    pipelines.filter(({ groups }) => groups.includes(name));
  return { name, agents, pipelines: attached.map((pipeline) => pipeline.name) };
}

const groupColumns: Column<Group>[] = [
  {
    title: 'Group',
    cell: ({ name }) => (
      <a href={hrefOf(['agents'], { group: name })}>
        <Text value={name} />
      </a>
    ),
  },
  {
    title: 'Agents',
    cell: ({ agents }) => {
      const troubled = agents.filter(isTroubled).length;
      return (
        <span class="row wrap">
          {formatCount(agents.length)}
          {troubled > 0 && <Badge tone="warn">{formatCount(troubled)} silent or failing</Badge>}
        </span>
      );
    },
  },
  {
    title: 'Pipelines',
    class: 'wide-only',
    cell: ({ pipelines }) => (pipelines.length === 0 ? none : <Text value={pipelines.join(', ')} max={200} />),
  },
  { title: 'Lag', class: 'number', cell: ({ agents }) => formatBytes(sumOf(agents, lagOf)) },
];

function PipelineBadge({ pipeline }: { readonly pipeline: AgentPipeline }): JSX.Element {
  const { name, version, failed_version: failed, wanted_version: wanted } = pipeline;
  const running = version === 0 ? name : `${name} v${version}`;
  const note = wanted === 0 ? 'not in the group' : `v${wanted} ${failed === wanted ? 'failed' : 'pending'}`;
  const isCurrent = wanted > 0 && version === wanted;
  return (
    <Badge tone={isCurrent ? 'neutral' : failed > 0 ? 'bad' : 'warn'}>
      <Text value={isCurrent ? running : `${running}: ${note}`} />
    </Badge>
  );
}

const agentColumns: Column<Agent>[] = [
  {
    title: 'Host',
    class: 'agent-host',
    cell: (agent) => (
      <>
        <Text value={agent.host} />
        <small>
          <Text value={`${agent.id}, version ${agent.program_version}`} />
        </small>
        {problemsOf(agent).map((problem) => (
          <small key={problem} class="bad">
            <Text value={problem} />
          </small>
        ))}
      </>
    ),
  },
  { title: 'Group', class: 'wide-only', cell: ({ group }) => <Text value={group} /> },
  {
    title: 'State',
    cell: (agent) => {
      if (agent.silent) return <Badge tone="warn">silent</Badge>;
      return isTroubled(agent) ? <Badge tone="bad">failing</Badge> : <Badge tone="good">ok</Badge>;
    },
  },
  {
    title: 'Pipelines',
    class: 'wide-only',
    cell: ({ pipelines }) => (
      <span class="row wrap">
        {pipelines.length === 0 && none}
        {pipelines.map((pipeline) => (
          <PipelineBadge key={pipeline.name} pipeline={pipeline} />
        ))}
      </span>
    ),
  },
  {
    title: 'Sources',
    class: 'number wide-only',
    cell: ({ progress }) => (progress ? formatCount(progress.source_count) : none),
  },
  {
    title: 'Lag',
    class: 'number',
    cell: (agent) => (agent.progress && !agent.silent ? formatBytes(lagOf(agent)) : none),
  },
  { title: 'Heartbeat', class: 'number wide-only', cell: (agent) => formatAgo(agent.last_heartbeat_unix_ms) },
];
