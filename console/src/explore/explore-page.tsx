import type { JSX } from 'preact';
import { Page } from '../ui/layout.js';

export function ExplorePage(): JSX.Element {
  return <Page title="Explore">{null}</Page>;
}
