/** Says how far a slow search has got, and stops or continues it. */
import './progress.css';
import type { JSX } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { formatShare, formatTime } from '../../lib/format.js';
import { useKeys } from '../../lib/keys.js';
import { useStore } from '../../lib/store.js';
import { Button } from '../../ui/controls.js';
import type { Jobs, JobState } from './jobs.js';

/** A search that ends sooner shows no progress, which would only flicker. */
const showAfterMs = 500;
/** The bar stays through the moment between one job and the next. */
const hideAfterMs = 150;

/** Answers the job to show, once the search has turned out to be slow. */
export function useSlowJob(jobs: Jobs): JobState | undefined {
  const states = useStore(jobs.states);
  const isBusy = states.length > 0;
  const [isSlow, setSlow] = useState(false);
  useLayoutEffect(() => {
    const timer = setTimeout(() => setSlow(isBusy), isBusy ? showAfterMs : hideAfterMs);
    return () => clearTimeout(timer);
  }, [isBusy]);
  const shown = useRef<JobState>(undefined);
  shown.current = states.find(({ isStopped }) => !isStopped) ?? states[0] ?? shown.current;
  return isSlow ? shown.current : undefined;
}

function textOf({ activity, progress, isStopped }: JobState): string {
  const state = isStopped ? `Stopped ${activity.toLowerCase()}` : activity;
  if (progress === undefined) return state;
  const reached = progress.reachedMs === undefined ? '' : `, as far as ${formatTime(progress.reachedMs)}`;
  return `${state}: ${formatShare(progress.share)} done${reached}`;
}

export function ProgressBar({ jobs, job }: { readonly jobs: Jobs; readonly job: JobState | undefined }): JSX.Element {
  const toggle = (): void => (job?.isStopped ? jobs.resume() : jobs.stop());
  useKeys(job === undefined ? {} : { s: toggle });
  // A screen reader is told when the state changes, and not of every percent.
  const announced = useRef('');
  if (job !== undefined) announced.current = job.isStopped ? textOf(job) : job.activity;
  else if (announced.current !== '') announced.current = 'The search has ended';
  const share = job?.progress?.share ?? (job?.isStopped ? 0 : undefined);
  return (
    <>
      <span class="visually-hidden" aria-live="polite">
        {announced.current}
      </span>
      {job !== undefined && (
        <div class={job.isStopped ? 'row progress-bar stopped' : 'row progress-bar'} role="group" aria-label="Progress">
          <Button small icon={job.isStopped ? 'play' : 'pause'} onClick={toggle}>
            {job.isStopped ? 'Continue' : 'Stop'}
          </Button>
          <progress aria-label={job.activity} value={share} />
          <span class="grow">{textOf(job)}</span>
        </div>
      )}
    </>
  );
}

/** The progress of an answer that shows nothing before it is whole. */
export function Share({ share }: { readonly share: number }): JSX.Element {
  return (
    <div class="row">
      <progress aria-label="Records read" value={share} />
      <span class="nowrap">{formatShare(share)} read</span>
    </div>
  );
}
