import type { JSX } from 'preact';
import { Text } from './text.js';

/** A sentence of the API, with what it has in backticks set as code. */
export function Advice({ value }: { readonly value: string }): JSX.Element {
  const parts = value.split(/`([^`]+)`/).map((part, at) => {
    const text = <Text value={part} />;
    return at % 2 === 0 ? text : <code key={at}>{text}</code>;
  });
  return <>{parts}</>;
}
