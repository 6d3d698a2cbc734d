/** Light or dark: as the system says, until the user chooses. */
import { store, stored } from './storage.js';
import { Store } from './store.js';

export type Theme = 'light' | 'dark';

const systemIsDark = matchMedia('(prefers-color-scheme: dark)');
const systemTheme = (): Theme => (systemIsDark.matches ? 'dark' : 'light');

export const theme = new Store<Theme>('light');

function apply(chosen: string | undefined): void {
  const value = chosen === 'light' || chosen === 'dark' ? chosen : systemTheme();
  document.documentElement.dataset['theme'] = value;
  theme.set(value);
}

apply(stored('localStorage', 'theme'));
systemIsDark.addEventListener('change', () => apply(stored('localStorage', 'theme')));

/** A change back to the system's theme follows the system again. */
export function toggleTheme(): void {
  const next = theme.value === 'dark' ? 'light' : 'dark';
  store('localStorage', 'theme', next === systemTheme() ? undefined : next);
  apply(next);
}

/** The color of a token of tokens.css, such as `--accent`, in a form that a canvas takes. */
export function colorOf(token: string): string {
  const probe = document.body.appendChild(document.createElement('span'));
  probe.style.color = `var(${token})`;
  const { color } = getComputedStyle(probe);
  probe.remove();
  return color;
}
