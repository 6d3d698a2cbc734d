import type { JSX } from 'preact';
import type { ApiError } from '../lib/api.js';
import { Empty } from './states.js';
import { Text } from './text.js';

/** In place of what the token has no right to see. Nothing has failed, so it does not look like an error. */
export function Denied({ title, error }: { readonly title: string; readonly error: ApiError }): JSX.Element {
  return (
    <Empty icon="info" title={title}>
      <p>
        <Text value={error.message} />
      </p>
    </Empty>
  );
}
