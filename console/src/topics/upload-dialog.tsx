/** Appends files that were dropped or chosen. */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { api } from '../lib/api.js';
import { counted, formatBytes } from '../lib/format.js';
import { hrefOf, type Params } from '../lib/router.js';
import { sumOf } from '../lib/sum.js';
import { useAction } from '../lib/use-action.js';
import { Button, Dialog, Field } from '../ui/controls.js';
import { ErrorNotice, Notice } from '../ui/states.js';
import { Text } from '../ui/text.js';
import { piecesOf } from './file-pieces.js';

interface AppendResult {
  readonly accepted: number;
  readonly rejected: number;
  readonly problems: readonly { readonly message: string }[];
  readonly marked?: number;
  readonly marks?: AppendResult['problems'];
}

interface Progress extends Required<AppendResult> {
  readonly readBytes: number;
}

interface UploadProps {
  readonly files: readonly File[];
  /** By default one that is named after the first file. */
  readonly topic: string | undefined;
  readonly onClose: () => void;
}

/** `My App.log.1.gz` becomes `My-App`. */
function topicOf(fileName: string): string {
  const stem = fileName.replace(/(\.(log|txt|jsonl?|ndjson|csv|gz|zst|\d+))+$/i, '');
  return (stem.match(/[\p{L}\p{Nd}][\p{L}\p{M}\p{Nd}._]*/gu) ?? ['upload']).join('-').slice(0, 60);
}

/** The values of the parameter `time`. */
const timeChoices = {
  auto: 'From each line',
  dmy: 'From each line, day first (31/01)',
  mdy: 'From each line, month first (01/31)',
  ymd: 'From each line, year first (26/01/31)',
  none: 'The time of this upload',
};

function browserZone(): string {
  const { timeZone } = Intl.DateTimeFormat().resolvedOptions();
  return timeZone && timeZone !== 'Etc/Unknown' ? timeZone : 'UTC';
}

async function* append(
  files: readonly File[],
  topic: string,
  times: Params,
  signal: AbortSignal,
): AsyncGenerator<Progress> {
  const path = `/v1/topics/${encodeURIComponent(topic)}/records`;
  let sum: Required<AppendResult> = { accepted: 0, rejected: 0, problems: [], marked: 0, marks: [] };
  let doneBytes = 0;
  for (const file of files) {
    for await (const { body, readBytes, isJson } of piecesOf(file)) {
      const params = { format: isJson ? 'json' : 'lines', label: `file=${file.name}`, ...times };
      const {
        accepted,
        rejected,
        problems,
        marked = 0,
        marks = [],
      } = await api<AppendResult>(path, { params, body, signal });
      sum = {
        accepted: sum.accepted + accepted,
        rejected: sum.rejected + rejected,
        problems: [...sum.problems, ...problems].slice(0, 1),
        marked: sum.marked + marked,
        marks: [...sum.marks, ...marks].slice(0, 1),
      };
      yield { ...sum, readBytes: doneBytes + readBytes };
    }
    doneBytes += file.size;
  }
}

export function UploadDialog({ files, onClose, ...props }: UploadProps): JSX.Element {
  const [topic, setTopic] = useState(props.topic ?? topicOf(files[0]?.name ?? ''));
  const [time, setTime] = useState('auto');
  const [zone, setZone] = useState(browserZone);
  const [progress, setProgress] = useState<Progress>();
  const [isDone, setDone] = useState(false);
  const { isRunning, error, run } = useAction();
  const totalBytes = sumOf(files, (file) => file.size);
  const submit = (event: Event): void => {
    event.preventDefault();
    run(async (signal) => {
      for await (const step of append(files, topic.trim(), { time, time_zone: zone.trim() }, signal)) setProgress(step);
      setDone(true);
    });
  };
  const stored = counted(progress?.accepted ?? 0, 'line');
  // In a topic that has newer records, those of an old file would be far down the list.
  const where = files.length === 1 ? files.map(({ name }) => `file=${name}`) : [];
  // After a lost answer or a later piece, a second try would store lines twice.
  const mayBePartial = error !== undefined && (progress !== undefined || error.retryable);
  return (
    <Dialog title={files.length === 1 ? 'Append a file' : `Append ${files.length} files`} onClose={onClose}>
      <form class="stack" onSubmit={submit}>
        <p class="upload-names">
          <Text value={files.map(({ name }) => name).join(', ')} max={300} />{' '}
          <span class="muted nowrap">{formatBytes(totalBytes)}</span>
        </p>
        <Field label="Topic" hint="Created if missing.">
          <input
            required
            autofocus
            value={topic}
            readOnly={isRunning || isDone}
            onInput={(event) => setTopic(event.currentTarget.value)}
          />
        </Field>
        <Field label="Event time" hint="Lines without one take that of the line before, or of this upload.">
          <select value={time} disabled={isRunning || isDone} onChange={(event) => setTime(event.currentTarget.value)}>
            {Object.entries(timeChoices).map(([value, name]) => (
              <option key={value} value={value}>
                {name}
              </option>
            ))}
          </select>
        </Field>
        <Field label="Time zone" hint="For times without a zone.">
          <input
            required
            value={zone}
            readOnly={isRunning || isDone}
            onInput={(event) => setZone(event.currentTarget.value)}
          />
        </Field>
        {isRunning && <progress aria-label="Sent" max={totalBytes} value={progress?.readBytes ?? 0} />}
        {error !== undefined && <ErrorNotice error={error} />}
        {mayBePartial && <Notice tone="warn">At least {stored} stored. Appending again creates duplicates.</Notice>}
        {isDone && (
          <Notice tone={progress ? 'good' : 'warn'}>{progress ? `Stored ${stored}.` : 'No lines to store.'}</Notice>
        )}
        {progress !== undefined && progress.rejected > 0 && (
          <Notice tone="warn">
            Rejected {counted(progress.rejected, 'line')}. The first:{' '}
            <Text value={progress.problems[0]?.message ?? ''} />
          </Notice>
        )}
        {progress !== undefined && progress.marked > 0 && (
          <Notice tone="warn">
            Marked {counted(progress.marked, 'line')} with <code>parse_error</code>. The first:{' '}
            <Text value={progress.marks[0]?.message ?? ''} />
          </Notice>
        )}
        {isDone && progress !== undefined && (
          <a
            class="button primary"
            href={hrefOf(['explore'], { topic: topic.trim(), from: 'all', where })}
            onClick={onClose}
          >
            Explore them
          </a>
        )}
        {!isDone && (
          <Button kind="primary" type="submit" disabled={isRunning}>
            Append
          </Button>
        )}
      </form>
    </Dialog>
  );
}
