/** The frame around every page. */
import './shell.css';
import type { JSX } from 'preact';
import { useEffect, useErrorBoundary, useState } from 'preact/hooks';
import { AgentsPage } from '../agents/agents-page.js';
import { AlertsPage } from '../alerts/alerts-page.js';
import { ClusterPage } from '../cluster/cluster-page.js';
import { DashboardsPage } from '../dashboards/dashboards-page.js';
import { ExplorePage } from '../explore/explore-page.js';
import { asApiError, isReachable } from '../lib/api.js';
import { useKeys } from '../lib/keys.js';
import { hrefOf, navigate, useRoute } from '../lib/router.js';
import { session } from '../lib/session.js';
import { isStale } from '../lib/stale.js';
import { useStore } from '../lib/store.js';
import { theme, toggleTheme } from '../lib/theme.js';
import { FileDrop } from '../topics/file-drop.js';
import { TopicsPage } from '../topics/topics-page.js';
import { Button } from '../ui/controls.js';
import { Icon } from '../ui/icon.js';
import { Badge } from '../ui/layout.js';
import { Empty, ErrorNotice } from '../ui/states.js';
import logo from './logo.svg';
import { ProviderResponse, signOut } from './provider.js';
import { Shortcuts } from './shortcuts.js';
import { SignIn } from './sign-in.js';
import { StaleBanner } from './stale-banner.js';

const pages = [
  { path: 'explore', title: 'Explore', icon: 'search', Component: ExplorePage },
  { path: 'topics', title: 'Topics', icon: 'topics', Component: TopicsPage },
  { path: 'cluster', title: 'Cluster', icon: 'cluster', Component: ClusterPage },
  { path: 'agents', title: 'Agents', icon: 'agents', Component: AgentsPage },
  { path: 'alerts', title: 'Alerts', icon: 'bell', Component: AlertsPage },
  { path: 'dashboards', title: 'Dashboards', icon: 'grid', Component: DashboardsPage },
] as const;

export function Shell(): JSX.Element {
  const [path = 'explore'] = useRoute().segments;
  const { token, person, refusal } = useStore(session);
  const isDark = useStore(theme) === 'dark';
  const isConnected = useStore(isReachable);
  const showsStale = useStore(isStale);
  const [showsKeys, setShowsKeys] = useState(false);
  const page = pages.find((each) => each.path === path);
  useEffect(() => {
    document.title = `${page?.title ?? (path === 'sign-in' ? 'Sign in' : 'Not found')} · Logboom`;
  }, [path]);
  useKeys({
    '?': () => setShowsKeys(true),
    ...Object.fromEntries(pages.map((each, at) => [String(at + 1), () => navigate(hrefOf([each.path]))])),
  });
  if (path === 'sign-in') return <ProviderResponse />;
  if (refusal !== undefined) return <SignIn refusal={refusal} />;
  return (
    <div class="shell">
      <header class="top-bar">
        <a class="brand" href="#/" aria-label="Logboom">
          <img src={logo} alt="" width="22" height="22" />
          <span>Logboom</span>
        </a>
        <nav aria-label="Pages">
          {pages.map((each) => (
            <a key={each.path} href={hrefOf([each.path])} aria-current={each === page ? 'page' : undefined}>
              <Icon name={each.icon} />
              {each.title}
            </a>
          ))}
        </nav>
        <span class="grow" />
        <span role="status">{!isConnected && <Badge tone="bad">No connection</Badge>}</span>
        <span class="wide-only">
          <Button kind="quiet" icon="keyboard" label="Keyboard shortcuts" onClick={() => setShowsKeys(true)} />
        </span>
        <Button
          kind="quiet"
          icon={isDark ? 'sun' : 'moon'}
          label={isDark ? 'Light theme' : 'Dark theme'}
          onClick={toggleTheme}
        />
        {person !== undefined && <span class="person wide-only muted">{person}</span>}
        {(person ?? token) !== undefined && (
          <Button kind="quiet" icon="signOut" label="Sign out" onClick={() => void signOut()} />
        )}
      </header>
      {showsStale && <StaleBanner />}
      {/* With another person or pasted token a page begins anew, and keeps nothing that the last one could see. */}
      <Main key={`${path} ${person ?? token} ${showsStale}`} Component={page?.Component ?? NotFound} />
      <FileDrop />
      {showsKeys && <Shortcuts onClose={() => setShowsKeys(false)} />}
    </div>
  );
}

function Main({ Component }: { readonly Component: () => JSX.Element }): JSX.Element {
  const [error] = useErrorBoundary((thrown) => console.error(thrown)) as [unknown, unknown];
  return (
    <main>
      {error === undefined ? (
        <Component />
      ) : (
        <Empty icon="alert" title="This page has failed. Reload it to try again.">
          <ErrorNotice error={asApiError(error)} />
        </Empty>
      )}
    </main>
  );
}

function NotFound(): JSX.Element {
  return (
    <Empty title="There is no such page">
      <a href="#/">Go to Explore</a>
    </Empty>
  );
}
