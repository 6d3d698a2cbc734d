import type { JSX } from 'preact';
import { Dialog } from '../ui/controls.js';

const shortcuts = [
  [['1', '2', '3', '4', '5', '6'], 'Explore, Topics, Cluster, Agents, Alerts, Dashboards'],
  [['/'], 'Go to the search box'],
  [['Enter'], 'Search; in the list, open a record'],
  [['↓', '↑'], 'In the search box, choose a completion or a past search'],
  [['Ctrl+Enter'], 'Run the SQL statement'],
  [['j', 'k'], 'Next and previous record; in the list also ↓ and ↑'],
  [['c'], 'Show the record in its context'],
  [['l'], 'Start, pause or resume the live tail'],
  [['s'], 'Stop or continue a long search'],
  [['w'], 'Wrap lines'],
  [['z'], 'Zoom out'],
  [['Esc'], 'Close, or leave the search box'],
  [['?'], 'Show this list'],
] as const;

export function Shortcuts({ onClose }: { readonly onClose: () => void }): JSX.Element {
  return (
    <Dialog title="Keyboard shortcuts" onClose={onClose}>
      <dl class="facts">
        {shortcuts.map(([keys, action]) => (
          <div key={action}>
            <dt class="row">
              {keys.map((key) => (
                <kbd key={key}>{key}</kbd>
              ))}
            </dt>
            <dd>{action}</dd>
          </div>
        ))}
      </dl>
    </Dialog>
  );
}
