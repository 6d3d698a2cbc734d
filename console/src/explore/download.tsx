/** Saves all hits of a search, and not only those that are loaded. */
import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { asApiError, type ApiError } from '../lib/api.js';
import { counted, formatBytes, formatShare, formatTime } from '../lib/format.js';
import { Button, Dialog } from '../ui/controls.js';
import { ErrorNotice, Notice, Spinner } from '../ui/states.js';
import { csvHeadOf, csvRowOf } from './csv.js';
import { widthSampleSize } from './fields/columns.js';
import { bytesOf, sampleOf, type Hit } from './hits.js';
import { loadHitsPage, type Run } from './queries.js';

/** The browser holds the file until it is whole. */
export const fileBytesMax = 512 * 1024 * 1024;

const formats = {
  log: (hit: Hit): BlobPart[] => [hit.line ?? bytesOf(hit.line_base64 ?? ''), '\n'],
  jsonl: (hit: Hit): BlobPart[] => [JSON.stringify(hit), '\n'],
  csv: (hit: Hit, columns: readonly string[]): BlobPart[] => [csvRowOf(hit, columns)],
};
type Format = keyof typeof formats;

export function save(parts: BlobPart[], name: string, extension: string): void {
  const link = document.createElement('a');
  // Excel reads CSV as UTF-8 only after a byte order mark.
  const start = extension === 'csv' ? '\ufeff' : '';
  // As bytes: no browser may show it as a page of the node's origin.
  link.href = URL.createObjectURL(new Blob([start, ...parts], { type: 'application/octet-stream' }));
  link.download = `${`${name}-${formatTime(Date.now())}`.replace(/[^\w-]+/g, '-')}.${extension}`;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}

interface Progress {
  readonly records: number;
  readonly bytes: number;
  /** The share of the records that is searched. */
  readonly share?: number | undefined;
  readonly end?: 'all' | 'limit' | 'gaps';
  readonly error?: ApiError;
}

async function download(
  run: Run,
  format: Format,
  signal: AbortSignal,
  tell: (progress: Progress) => void,
): Promise<void> {
  const view = { ...run.view, isOldestFirst: true };
  const nowMs = view.live === 'off' ? run.nowMs : Date.now();
  const parts: BlobPart[] = [];
  const sample: Hit[] = [];
  let [records, bytes, gaps, pageToken] = [0, 0, 0, ''];
  try {
    tell({ records, bytes });
    do {
      const page = await loadHitsPage({ view, nowMs }, { limit: 10_000, pageToken }, signal);
      const part = new Blob(page.hits.flatMap((hit) => formats[format](hit, view.columns)));
      parts.push(part);
      sample.push(...page.hits.slice(0, widthSampleSize - sample.length));
      records += page.hits.length;
      bytes += part.size;
      gaps += page.gaps.length;
      pageToken = page.next_page_token;
      tell({ records, bytes, share: page.searched?.share });
    } while (pageToken !== '' && bytes < fileBytesMax);
    if (format === 'csv') parts.unshift(csvHeadOf(view.columns, sampleOf(sample, widthSampleSize)));
    const end = pageToken !== '' ? 'limit' : gaps > 0 ? 'gaps' : 'all';
    save(parts, `${view.topic || 'logs'}${end === 'all' ? '' : '-incomplete'}`, format);
    tell({ records, bytes, end });
  } catch (error) {
    if (!signal.aborted) tell({ records, bytes, error: asApiError(error) });
  }
}

export function Download({ run, onClose }: { readonly run: Run; readonly onClose: () => void }): JSX.Element {
  const [job, setJob] = useState<{ readonly format: Format }>();
  const [progress, setProgress] = useState<Progress>();
  useEffect(() => {
    const controller = new AbortController();
    if (job !== undefined) void download(run, job.format, controller.signal, setProgress);
    return () => controller.abort();
  }, [job]);
  const { records = 0, bytes = 0, share, end, error } = progress ?? {};
  const amount = `${counted(records, 'record')}, ${formatBytes(bytes)}`;
  return (
    <Dialog title="Download" onClose={onClose}>
      <p class="muted">
        All records of this search, oldest first, up to {formatBytes(fileBytesMax)}. JSON Lines also has their times,
        labels and attributes. CSV has the columns of the list.
      </p>
      <div class="row">
        <Button kind="primary" icon="download" onClick={() => setJob({ format: 'log' })}>
          Text
        </Button>
        <Button icon="download" onClick={() => setJob({ format: 'jsonl' })}>
          JSON Lines
        </Button>
        <Button icon="download" onClick={() => setJob({ format: 'csv' })}>
          CSV
        </Button>
      </div>
      {progress !== undefined && end === undefined && error === undefined && (
        <Spinner label={share === undefined ? amount : `${amount}, ${formatShare(share)} searched`} />
      )}
      {error !== undefined && <ErrorNotice error={error} />}
      {end === 'all' && <Notice tone="good">Saved {amount}.</Notice>}
      {end === 'gaps' && <Notice tone="warn">Saved {amount}. Some shards could not be searched completely.</Notice>}
      {end === 'limit' && (
        <Notice tone="warn">
          Saved the first {amount}. For all of them, use <code>logboom query</code> or an export.
        </Notice>
      )}
    </Dialog>
  );
}
