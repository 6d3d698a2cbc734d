import type { JSX } from 'preact';
import { Page } from '../ui/layout.js';

export function ClusterPage(): JSX.Element {
  return <Page title="Cluster">{null}</Page>;
}
