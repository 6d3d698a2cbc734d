/** One alert. Whoever writes a log line may have written any of its texts. */
import type { JSX } from 'preact';
import { counted, formatAgo, formatNumber, formatTime } from '../lib/format.js';
import { Button } from '../ui/controls.js';
import { Badge } from '../ui/layout.js';
import { Text } from '../ui/text.js';
import { linesHrefOf, stateTones, type Alert, type RuleStatus, type Sample } from './alerts.js';
import { SilenceNote } from './silences.js';

const annotationMax = 2000;
/** Printable ASCII only, so that a link reads as where it leads. Punctuation at its end belongs to the sentence. */
const url = /(https?:\/\/[!#-;=?-~]*[\w/#=&%~-])/;

export function valueText({ value }: Alert, kind: RuleStatus['kind'] | undefined): string {
  if (typeof value === 'string') return `value ${value}`;
  return kind === 'log' ? counted(value, 'line') : `value ${formatNumber(value)}`;
}

interface AlertProps {
  readonly alert: Alert;
  /** Undefined for an alert about a rule that fails, which has no value. */
  readonly kind: RuleStatus['kind'] | undefined;
  readonly onSilence: () => void;
  readonly onChange: () => void;
}

export function AlertCard({ alert, kind, onSilence, onChange }: AlertProps): JSX.Element {
  const { alertname = alert.rule, ...labels } = alert.labels;
  const sinceMs = alert.fired_unix_ms || alert.active_unix_ms;
  const href = linesHrefOf(alert);
  return (
    <li class="alert stack">
      <header class="row wrap">
        <Badge tone={stateTones[alert.state]}>{alert.state}</Badge>
        <h3>
          <Text value={alertname} max={256} />
        </h3>
        <span class="muted grow since" title={formatAgo(sinceMs)}>
          {kind !== undefined && `${valueText(alert, kind)} · `}since {formatTime(sinceMs)}
        </span>
        {href !== undefined && (
          <a class="button small" href={href}>
            Show the lines
          </a>
        )}
        <Button small onClick={onSilence}>
          Silence
        </Button>
      </header>
      {alert.silence !== undefined && <SilenceNote of={alert} silence={alert.silence} onChange={onChange} />}
      {Object.keys(labels).length > 0 && (
        <ul class="alert-labels" aria-label="Labels">
          {Object.entries(labels).map(([name, value]) => (
            <li key={name}>
              <span class="muted">
                <Text value={name} max={100} />=
              </span>
              <Text value={value} max={200} />
            </li>
          ))}
        </ul>
      )}
      {Object.keys(alert.annotations).length > 0 && (
        <dl class="facts">
          {Object.entries(alert.annotations).map(([name, value]) => (
            <div key={name}>
              <dt>
                <Text value={name} max={100} />
              </dt>
              <dd>
                <WithLinks value={value} />
              </dd>
            </div>
          ))}
        </dl>
      )}
      {alert.samples.length > 0 && (
        <ul class="alert-samples mono" aria-label="Sample lines">
          {alert.samples.map((sample) => (
            <SampleLine key={placeOf(sample)} sample={sample} href={href} />
          ))}
        </ul>
      )}
    </li>
  );
}

const placeOf = ({ topic, shard, seq }: Sample): string => `${topic}#${shard}:${seq}`;

function SampleLine({ sample, href }: { readonly sample: Sample; readonly href: string | undefined }): JSX.Element {
  const time = formatTime(sample.time_unix_ms);
  return (
    <li>
      {href === undefined ? (
        <span class="nowrap muted">{time}</span>
      ) : (
        <a class="nowrap" href={`${href}&record=${encodeURIComponent(placeOf(sample))}`} title="Open the record">
          {time}
        </a>
      )}
      <span class={sample.line === '' ? 'line faint' : 'line'}>
        <Text value={sample.line || placeOf(sample)} />
      </span>
    </li>
  );
}

function WithLinks({ value }: { readonly value: string }): JSX.Element {
  if (value.length > annotationMax) return <Text value={value} max={annotationMax} />;
  const parts = value.split(url).map((part, at) =>
    at % 2 === 1 && URL.canParse(part) ? (
      <a key={at} href={part} target="_blank" rel="noopener noreferrer">
        {part}
      </a>
    ) : (
      <Text key={at} value={part} />
    ),
  );
  return <>{parts}</>;
}
