import './alerts.css';
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { api } from '../lib/api.js';
import { counted, formatCount } from '../lib/format.js';
import { hrefOf } from '../lib/router.js';
import { session } from '../lib/session.js';
import { useLoad } from '../lib/use-load.js';
import { Button, CodeBlock } from '../ui/controls.js';
import { Card, Page } from '../ui/layout.js';
import { Await, Empty, Notice } from '../ui/states.js';
import { Text } from '../ui/text.js';
import { AlertCard } from './alert-card.js';
import { loadRules, type Alert, type Alerts, type Rules, type RuleStatus } from './alerts.js';
import { RulesCard } from './rules-card.js';
import { SilenceDialog, type Subject } from './silences.js';

const refreshMs = 3000;
const shownStep = 25;

const loadAll = (signal: AbortSignal): Promise<[Rules, Alerts]> =>
  Promise.all([loadRules(signal), api<Alerts>('/v1/alerts', { params: { with_lines: true }, signal })]);

export function AlertsPage(): JSX.Element {
  const loaded = useLoad(loadAll, [], { refreshMs });
  const [subject, setSubject] = useState<Subject>();
  const close = (): void => {
    setSubject(undefined);
    loaded.reload();
  };
  return (
    <Page title="Alerts">
      <Await loaded={loaded}>
        {([rules, alerts]) => (
          <>
            <Receivers {...rules} />
            {rules.groups.length === 0 ? (
              <NoRules />
            ) : (
              <>
                <ActiveAlerts {...alerts} rules={rules} onSilence={setSubject} onChange={loaded.reload} />
                <RulesCard groups={rules.groups} onSilence={setSubject} onChange={loaded.reload} />
              </>
            )}
          </>
        )}
      </Await>
      {subject !== undefined && <SilenceDialog subject={subject} onClose={close} />}
    </Page>
  );
}

function Receivers({ receivers, hidden_receivers: hidden }: Rules): JSX.Element {
  if (receivers.length + hidden === 0)
    return (
      <Notice tone="info">
        No receiver is configured, so alerts show here and nobody is notified. Set <code>alerts.receivers</code> on the
        nodes for Slack, Teams, PagerDuty or a webhook, or <code>alerts.alertmanagerUrls</code>.
      </Notice>
    );
  const failing = receivers.filter(({ last_error: error }) => error !== '');
  return (
    <>
      {failing.map(({ name, waiting, last_error: error }) => (
        <Notice key={name} tone="warn">
          <Text value={`${name} is not taking alerts, and has ${formatCount(waiting)} waiting: ${error}`} />
        </Notice>
      ))}
    </>
  );
}

function NoRules(): JSX.Element {
  return (
    <div class="card">
      <Empty
        icon="bell"
        title={session.value.token === undefined ? 'No rules yet' : 'There are no rules that your token may see'}
      >
        <p>
          Search for the lines that mean trouble, and click the bell beside the search. Or apply a rule file in Loki’s
          format:
        </p>
        <CodeBlock code="logboom alert apply rules.yaml" />
        <a class="button primary" href={hrefOf(['explore'])}>
          Go to Explore
        </a>
      </Empty>
    </div>
  );
}

function kindOf(alert: Alert, { groups }: Rules): RuleStatus['kind'] | undefined {
  const group = groups.find((each) => each.namespace === alert.namespace && each.group.name === alert.group);
  return group?.rules.find(({ rule }) => rule.alert === alert.labels['alertname'])?.kind;
}

interface ActiveProps extends Alerts {
  readonly rules: Rules;
  readonly onSilence: (subject: Subject) => void;
  readonly onChange: () => void;
}

function ActiveAlerts({ alerts, hidden_alerts: hidden, rules, onSilence, onChange }: ActiveProps): JSX.Element {
  const [shown, setShown] = useState(shownStep);
  const firing = alerts.filter(({ state }) => state === 'firing');
  const pending = alerts.filter(({ state }) => state !== 'firing');
  const counts = `${formatCount(firing.length)} firing, ${formatCount(pending.length)} pending`;
  return (
    <Card title="Active" description={alerts.length > 0 ? counts : undefined} flush>
      {alerts.length + hidden === 0 && <p class="table-note muted">Nothing is firing or pending.</p>}
      <ul class="alerts" aria-label="Alerts">
        {[...firing, ...pending].slice(0, shown).map((alert) => (
          <AlertCard
            key={JSON.stringify([alert.namespace, alert.group, alert.fingerprint])}
            alert={alert}
            kind={kindOf(alert, rules)}
            onSilence={() => onSilence(alert)}
            onChange={onChange}
          />
        ))}
      </ul>
      {alerts.length > shown && (
        <p class="table-note row muted">
          {formatCount(shown)} of {formatCount(alerts.length)}
          <Button small onClick={() => setShown(shown + shownStep)}>
            Show more
          </Button>
        </p>
      )}
      {hidden > 0 && (
        <p class="table-note muted">
          Not shown: {counted(hidden, 'alert')} from topics that you may not read, or beyond the limit of an answer.
        </p>
      )}
    </Card>
  );
}
