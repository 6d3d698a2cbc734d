import type { JSX } from 'preact';
import { Page } from '../ui/layout.js';

export function TopicsPage(): JSX.Element {
  return <Page title="Topics">{null}</Page>;
}
