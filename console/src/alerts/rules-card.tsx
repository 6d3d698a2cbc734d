/** The rules, with their health. */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { EditDialog } from '../explore/alert/alert-dialog.js';
import { counted, formatAgo, formatDuration } from '../lib/format.js';
import { hrefOf } from '../lib/router.js';
import { useAction } from '../lib/use-action.js';
import { Button, Dialog } from '../ui/controls.js';
import { Badge, Card } from '../ui/layout.js';
import { ErrorNotice } from '../ui/states.js';
import { none, Table, type Column } from '../ui/table.js';
import { Text } from '../ui/text.js';
import { deleteRule, stateTones, type GroupStatus, type StoredRule } from './alerts.js';
import { SilenceNote, type Subject } from './silences.js';

const healths = {
  ok: <Badge tone="good">ok</Badge>,
  err: <Badge tone="bad">failing</Badge>,
  unknown: <Badge>not run yet</Badge>,
};

const urgencyOf = ({ health, state }: StoredRule): number =>
  (health === 'err' ? 3 : 0) + { inactive: 0, pending: 1, firing: 2 }[state];

const subjectOf = ({ of, rule }: StoredRule): Subject => ({
  namespace: of.namespace,
  group: of.group.name,
  rule: rule.record ?? rule.alert,
  fingerprint: '',
});

const columnsOf = (onChange: () => void): Column<StoredRule>[] => [
  {
    title: 'Rule',
    class: 'rule',
    cell: (item) => {
      const { rule, last_error: error, warnings = [], silences = [] } = item;
      return (
        <>
          <a href={hrefOf(['explore'], { q: rule.expr })} title="Run its query">
            <Text value={rule.record ?? rule.alert} />
          </a>
          {(rule.for_ms ?? 0) > 0 && <span class="muted"> for {formatDuration(rule.for_ms ?? 0)}</span>}
          <small class="mono">
            <Text value={rule.expr} max={300} />
          </small>
          {Object.keys(rule.labels ?? {}).length > 0 && (
            <small>
              <Text
                value={Object.entries(rule.labels ?? {})
                  .map((pair) => pair.join('='))
                  .join(', ')}
                max={300}
              />
            </small>
          )}
          {error !== '' && (
            <small class="bad">
              <Text value={error} />{' '}
              {!rule.record && <span class="muted">With Edit you can change it, or apply it again.</span>}
            </small>
          )}
          {warnings.map((warning) => (
            <small key={warning} class="warn">
              <Text value={warning} />
            </small>
          ))}
          {silences.map((silence) => (
            <SilenceNote key={silence.fingerprint} of={subjectOf(item)} silence={silence} onChange={onChange} />
          ))}
        </>
      );
    },
  },
  {
    title: 'Group',
    class: 'wide-only',
    cell: ({ of }) => <Text value={`${of.namespace} / ${of.group.name}`} max={100} />,
  },
  {
    title: 'State',
    class: 'wide-only',
    cell: ({ rule, state, series = 0 }) => (
      <Badge tone={stateTones[state]}>{rule.record ? `records ${series} series` : state}</Badge>
    ),
  },
  { title: 'Health', cell: ({ health }) => healths[health] },
  {
    title: 'Evaluated',
    class: 'number wide-only',
    cell: ({ last_evaluation_unix_ms: timeMs }) => (timeMs === 0 ? none : formatAgo(timeMs)),
  },
];

interface RulesProps {
  readonly groups: readonly GroupStatus[];
  readonly onSilence: (subject: Subject) => void;
  readonly onChange: () => void;
}

export function RulesCard({ groups, onSilence, onChange }: RulesProps): JSX.Element {
  const [doomed, setDoomed] = useState<StoredRule>();
  const [edited, setEdited] = useState<StoredRule>();
  const items = groups
    .flatMap((of) => of.rules.map((status) => ({ ...status, of })))
    .sort((a, b) => urgencyOf(b) - urgencyOf(a));
  const actions: Column<StoredRule> = {
    title: 'Actions',
    class: 'number',
    cell: (item) => (
      <span class="rule-actions">
        {!item.rule.record && (
          <>
            <Button small onClick={() => onSilence(subjectOf(item))}>
              Silence
            </Button>
            <Button small onClick={() => setEdited(item)}>
              Edit
            </Button>
          </>
        )}
        <Button small onClick={() => setDoomed(item)}>
          Delete
        </Button>
      </span>
    ),
  };
  const close = (): void => {
    setDoomed(undefined);
    setEdited(undefined);
    onChange();
  };
  return (
    <>
      <Card title="Rules" flush>
        <Table
          label="Rules"
          items={items}
          columns={[...columnsOf(onChange), actions]}
          empty="The groups have no rules."
        />
      </Card>
      {edited !== undefined && <EditDialog stored={edited} onClose={close} />}
      {doomed !== undefined && <DeleteDialog item={doomed} onClose={close} />}
    </>
  );
}

function DeleteDialog({ item, onClose }: { readonly item: StoredRule; readonly onClose: () => void }): JSX.Element {
  const { isRunning, error, run } = useAction();
  const { rule, of } = item;
  const others = of.rules.length - 1;
  const remove = (): void =>
    run(async (signal) => {
      await deleteRule(item, signal);
      onClose();
    });
  return (
    <Dialog title="Delete the rule?" onClose={onClose}>
      <p class="rule">
        <strong>
          <Text value={rule.record ?? rule.alert} />
        </strong>{' '}
        is deleted for good, and its {rule.record ? 'series end' : 'alerts resolve'}.
      </p>
      {others > 0 && (
        <p class="muted">
          Its group is stored again with {counted(others, 'other rule')}, and from then on reads what you may read.
        </p>
      )}
      {error !== undefined && <ErrorNotice error={error} />}
      <div class="row">
        <Button kind="primary" disabled={isRunning} onClick={remove}>
          Delete the rule
        </Button>
        <Button onClick={onClose}>Keep it</Button>
      </div>
    </Dialog>
  );
}
