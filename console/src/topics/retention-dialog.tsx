/** Changes a topic's retention, after showing what that would delete and whether it can be undone. */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { api } from '../lib/api.js';
import { counted, formatBytes, formatCount, formatDuration } from '../lib/format.js';
import { useAction } from '../lib/use-action.js';
import { useLoad } from '../lib/use-load.js';
import { Button, CodeBlock, Dialog, Field } from '../ui/controls.js';
import { ErrorNotice, Notice } from '../ui/states.js';
import { Text } from '../ui/text.js';
import { pathOf, recordsOf, retentionOf, type Topic } from './topics.js';
import { findWayBack, takeSnapshots, warningOf, type WayBack } from './way-back.js';

interface Limits {
  readonly retention_age_ms: number;
  readonly retention_bytes: number;
}

interface Preview extends Limits {
  readonly deletes?: { readonly records: number; readonly is_estimate: boolean };
  /** Why the records could not be counted. */
  readonly problem?: string;
  /** The topic as it was when the records were counted. */
  readonly before: Topic;
  /** Only a shorter retention of a topic with records needs one. */
  readonly wayBack: WayBack | undefined;
}

interface Caller {
  /** A node without tokens sends none, and allows everything. */
  readonly rights?: { readonly grants: readonly { readonly streams: string[]; readonly rights: string[] }[] };
}

interface Props {
  readonly topic: Topic;
  readonly onChanged: () => void;
}

/** The server decides in the end. This only spares the others a dialog that would be refused. */
function mayChange({ rights }: Caller, name: string): boolean {
  const matches = (pattern: string): boolean =>
    new RegExp(`^${pattern.replaceAll('.', '\\.').replaceAll(/\*+/g, '.*')}$`).test(name);
  return rights?.grants.some((grant) => grant.rights.includes('admin') && grant.streams.some(matches)) ?? true;
}

export function RetentionButton({ topic, onChanged }: Props): JSX.Element | null {
  const [isOpen, setOpen] = useState(false);
  const { data: caller } = useLoad((signal) => api<Caller>('/v1/whoami', { signal }), []);
  if (caller === undefined || !mayChange(caller, topic.name) || topic.config.keep_all) return null;
  return (
    <>
      <Button onClick={() => setOpen(true)}>Change retention</Button>
      {isOpen && (
        <Dialog title="Change retention" onClose={() => setOpen(false)}>
          <RetentionForm topic={topic} onChanged={onChanged} />
        </Dialog>
      )}
    </>
  );
}

const shortens = (before: Limits, after: Limits): boolean =>
  (['retention_age_ms', 'retention_bytes'] as const).some(
    (key) => (after[key] || Infinity) < (before[key] || Infinity),
  );

async function previewOf(
  name: string,
  params: Record<string, string | undefined>,
  signal: AbortSignal,
): Promise<Preview> {
  const before = await api<Topic>(pathOf(name), { signal });
  const forecast = await api<Limits>(`${pathOf(name)}/retention-forecast`, { params, signal });
  const isShorter = shortens(before.config, forecast);
  if (isShorter && before.config.protected)
    throw new Error(
      `The topic is protected against a shorter retention. To lift that: logboom topic update ${name} --protected off`,
    );
  const wayBack = isShorter && recordsOf(before.shards) > 0 ? await findWayBack(before, signal) : undefined;
  return { ...forecast, before, wayBack };
}

function RetentionForm({ topic, onChanged }: Props): JSX.Element {
  const { name, config } = topic;
  const [shown] = useState({
    age: config.retention_age_ms > 0 ? formatDuration(config.retention_age_ms) : '',
    bytes: config.retention_bytes > 0 ? formatBytes(config.retention_bytes) : '',
  });
  const [draft, setDraft] = useState(shown);
  const [preview, setPreview] = useState<Preview>();
  const [done, setDone] = useState<{ topic: Topic; command: string | undefined }>();
  const { run, error, isRunning } = useAction();
  // The texts are rounded, so a limit that was not edited is never sent.
  const edited = (key: keyof typeof shown): string | undefined =>
    draft[key] === shown[key] ? undefined : draft[key].trim() || '0';
  const [age, bytes] = [edited('age'), edited('bytes')];

  const apply = async (seen: Preview, signal: AbortSignal): Promise<void> => {
    let command: string | undefined;
    try {
      if (seen.wayBack && 'recoverableMs' in seen.wayBack) command = await takeSnapshots(seen.before, signal);
    } catch (thrown) {
      // The person has agreed to a change that can be undone, so they are asked again.
      return setPreview({ ...seen, wayBack: { warning: warningOf(thrown) } });
    }
    const json = {
      ...(age !== undefined && { retention_age_ms: seen.retention_age_ms }),
      ...(bytes !== undefined && { retention_bytes: seen.retention_bytes }),
    };
    setDone({ topic: await api<Topic>(pathOf(name), { method: 'PATCH', json, signal }), command });
    onChanged();
  };
  const look = (event: SubmitEvent): void => {
    event.preventDefault();
    run(async (signal) => setPreview(await previewOf(name, { age, bytes }, signal)));
  };
  const field = (key: keyof typeof shown, label: string, hint: string): JSX.Element => (
    <Field label={label} hint={hint}>
      <input
        autofocus={key === 'age'}
        readOnly={isRunning}
        value={draft[key]}
        onInput={({ currentTarget: { value } }) => {
          setDraft({ ...draft, [key]: value });
          setPreview(undefined);
        }}
      />
    </Field>
  );

  if (done !== undefined)
    return (
      <div class="stack">
        <Notice tone="good">The retention is now: {retentionOf(done.topic)}.</Notice>
        {done.command !== undefined && (
          <>
            <p>Keep this command. To undo the change, set the old retention again, and run it:</p>
            <CodeBlock code={done.command} />
          </>
        )}
      </div>
    );
  return (
    <form class="stack" onSubmit={look} aria-busy={isRunning}>
      {field('age', 'Age', 'Such as 12h or 30d. Leave it empty for no limit.')}
      {field('bytes', 'Size of each shard', 'Such as 10GiB, compressed. Leave it empty for no limit.')}
      {preview !== undefined && <Effects preview={preview} />}
      {error !== undefined && <ErrorNotice error={error} />}
      {/* The keys give the second button no focus, so that pressing Enter twice deletes nothing. */}
      {preview === undefined ? (
        <Button key="preview" kind="primary" type="submit" disabled={age === undefined && bytes === undefined}>
          {isRunning ? 'Counting…' : 'Preview'}
        </Button>
      ) : (
        <Button key="apply" kind="primary" onClick={() => run((signal) => apply(preview, signal))}>
          {isRunning ? 'Working…' : preview.wayBack && 'warning' in preview.wayBack ? 'Apply anyway' : 'Apply'}
        </Button>
      )}
    </form>
  );
}

function Effects({ preview }: { readonly preview: Preview }): JSX.Element {
  const { deletes, problem = '', before, wayBack, retention_age_ms: ageMs } = preview;
  const total = counted(recordsOf(before.shards), 'record');
  const count = deletes?.records ? `${deletes.is_estimate ? 'about ' : ''}${formatCount(deletes.records)}` : 'none';
  return (
    <>
      <Notice tone={deletes?.records === 0 ? 'info' : 'warn'}>
        {deletes === undefined ? (
          <Text value={`This may delete all ${total}. They could not be counted: ${problem}`} />
        ) : (
          `This deletes ${count} of ${total} now.`
        )}
        {ageMs > 0 && ` From then on, each record is deleted ${formatDuration(ageMs)} after its append.`}
      </Notice>
      {wayBack !== undefined &&
        ('warning' in wayBack ? (
          <Notice tone="warn">
            <Text value={wayBack.warning} />
          </Notice>
        ) : (
          <p class="muted">
            A snapshot is taken first. It keeps the records for {formatDuration(wayBack.recoverableMs)}, unless an
            erasure deletes it.
          </p>
        ))}
    </>
  );
}
