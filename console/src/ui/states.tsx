/** What a page shows in place of data: loading, nothing there, or an error. */
import type { ComponentChildren, JSX } from 'preact';
import type { ApiError } from '../lib/api.js';
import { setStale } from '../lib/stale.js';
import type { Loaded } from '../lib/use-load.js';
import { Button } from './controls.js';
import { Icon, type IconName } from './icon.js';
import { Text } from './text.js';

export type Tone = 'neutral' | 'good' | 'info' | 'warn' | 'bad';

export function Spinner({ label = 'Loading' }: { readonly label?: string }): JSX.Element {
  return (
    <span class="loading" role="status">
      <span class="spinner" />
      {label}
    </span>
  );
}

interface EmptyProps {
  readonly icon?: IconName;
  readonly title: string;
  readonly children?: ComponentChildren;
}

export function Empty({ icon = 'search', title, children }: EmptyProps): JSX.Element {
  return (
    <div class="empty">
      <Icon name={icon} />
      <h2>{title}</h2>
      {children}
    </div>
  );
}

export function Notice({ tone, children }: { readonly tone: Tone; readonly children: ComponentChildren }): JSX.Element {
  return (
    <div class={`notice ${tone}`} role={tone === 'bad' ? 'alert' : 'status'}>
      <Icon name={tone === 'good' ? 'check' : tone === 'warn' || tone === 'bad' ? 'alert' : 'info'} />
      <div class="grow">{children}</div>
    </div>
  );
}

interface ErrorProps {
  readonly error: ApiError;
  readonly onRetry?: () => void;
}

/** An error in the API's own words, with its reason. */
export function ErrorNotice({ error, onRetry }: ErrorProps): JSX.Element {
  return (
    <Notice tone="bad">
      <div class="row wrap">
        <span class={error.message.includes('\n') ? 'grow message mono' : 'grow message'}>
          <Text value={error.message} />
        </span>
        {error.reason !== '' && <code>{error.reason}</code>}
        {'no_majority' in error.facts && (
          <Button small onClick={() => setStale(true)}>
            Show stale data
          </Button>
        )}
        {onRetry !== undefined && error.retryable && (
          <Button small onClick={onRetry}>
            Try again
          </Button>
        )}
      </div>
    </Notice>
  );
}

interface AwaitProps<Data> {
  readonly loaded: Loaded<Data>;
  readonly children: (data: Data) => ComponentChildren;
}

/** Renders the data of `useLoad`. When a refresh fails, the last data stays below the error. */
export function Await<Data>({ loaded, children }: AwaitProps<Data>): JSX.Element {
  const { data, error, isLoading, reload } = loaded;
  return (
    <>
      {error !== undefined && <ErrorNotice error={error} onRetry={reload} />}
      {isLoading && (
        <div class="empty">
          <Spinner />
        </div>
      )}
      {data !== undefined && children(data)}
    </>
  );
}
