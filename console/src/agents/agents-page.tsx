import type { JSX } from 'preact';
import { Page } from '../ui/layout.js';

export function AgentsPage(): JSX.Element {
  return <Page title="Agents">{null}</Page>;
}
