/** Sets, shows and ends silences. */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { api } from '../lib/api.js';
import { formatTime } from '../lib/format.js';
import { useAction } from '../lib/use-action.js';
import { Button, Dialog, Field } from '../ui/controls.js';
import { Badge } from '../ui/layout.js';
import { ErrorNotice } from '../ui/states.js';
import { Text } from '../ui/text.js';
import type { Alert, Silence } from './alerts.js';

/** A rule, or with a fingerprint one of its alerts. */
export type Subject = Pick<Alert, 'namespace' | 'group' | 'rule' | 'fingerprint'>;

const hoursOf = { '30 minutes': 0.5, '2 hours': 2, '8 hours': 8, '1 day': 24, '3 days': 72, '1 week': 168 };

interface DialogProps {
  readonly subject: Subject;
  readonly onClose: () => void;
}

export function SilenceDialog({ subject, onClose }: DialogProps): JSX.Element {
  const { namespace, group, rule } = subject;
  const [fingerprint, setFingerprint] = useState(subject.fingerprint);
  const [hours, setHours] = useState(2);
  const { isRunning, error, run } = useAction();
  const submit = (event: Event): void => {
    event.preventDefault();
    run(async (signal) => {
      const json = { namespace, group, rule, fingerprint, duration_ms: hours * 3_600_000 };
      await api('/v1/silences', { json, signal });
      onClose();
    });
  };
  return (
    <Dialog title="Silence" onClose={onClose}>
      <form class="stack" onSubmit={submit}>
        <p class="rule">
          <strong>
            <Text value={rule} />
          </strong>{' '}
          goes on running, but a silenced alert is sent only if it still fires when the silence ends.
        </p>
        <Field label="Alerts">
          <select value={fingerprint} onChange={(event) => setFingerprint(event.currentTarget.value)}>
            {subject.fingerprint !== '' && <option value={subject.fingerprint}>Only this alert</option>}
            <option value="">All alerts of the rule, also new ones</option>
          </select>
        </Field>
        <Field label="Duration">
          <select value={hours} onChange={(event) => setHours(Number(event.currentTarget.value))}>
            {Object.entries(hoursOf).map(([name, value]) => (
              <option key={name} value={value}>
                {name}
              </option>
            ))}
          </select>
        </Field>
        {error !== undefined && <ErrorNotice error={error} />}
        <div class="row">
          <Button kind="primary" type="submit" disabled={isRunning}>
            Start the silence
          </Button>
          <Button onClick={onClose}>Cancel</Button>
        </div>
      </form>
    </Dialog>
  );
}

interface NoteProps {
  readonly of: Omit<Subject, 'fingerprint'>;
  readonly silence: Silence;
  readonly onChange: () => void;
}

export function SilenceNote({ of: { namespace, group, rule }, silence, onChange }: NoteProps): JSX.Element {
  const { fingerprint, author, until_unix_ms: untilMs } = silence;
  const { isRunning, error, run } = useAction();
  const end = (): void =>
    run(async (signal) => {
      await api('/v1/silences', { method: 'DELETE', params: { namespace, group, rule, fingerprint }, signal });
      onChange();
    });
  return (
    <>
      <div class="silence row wrap">
        <Badge>silenced</Badge>
        <span class="muted" title={fingerprint}>
          {fingerprint === '' ? 'The whole rule' : 'One alert'}, until {formatTime(untilMs)}
          {author !== '' && <Text value={`, by ${author}`} max={200} />}
        </span>
        <Button small disabled={isRunning} onClick={end}>
          End the silence
        </Button>
      </div>
      {error !== undefined && <ErrorNotice error={error} />}
    </>
  );
}
