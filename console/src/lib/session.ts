/** The token. It goes into a header and never into a cookie or a URL, so no other page can make the browser send it. */
import { store, stored } from './storage.js';
import { Store } from './store.js';

export interface Session {
  readonly token: string | undefined;
  /** Who has signed in with the identity provider. Their token is not stored: each page load asks for it. */
  readonly person?: string | undefined;
  /** Set when the node has answered 401: the shell then asks for a token. */
  readonly refusal?: { readonly reason: string; readonly message: string };
}

const pasted = stored('sessionStorage', 'token') ?? stored('localStorage', 'token');

export const session = new Store<Session>({
  token: pasted,
  person: pasted === undefined ? stored('localStorage', 'person') : undefined,
});

export const historyKey = 'history';

/** What is stored here lasts as long as the token does. */
export const areaOfSession = (): 'localStorage' | 'sessionStorage' =>
  session.value.person === undefined && session.value.token === stored('localStorage', 'token')
    ? 'localStorage'
    : 'sessionStorage';

/** @param isKept also for other tabs, and after the browser is closed */
export function setToken(token: string | undefined, isKept = false): void {
  store('sessionStorage', 'token', isKept ? undefined : token);
  store('localStorage', 'token', isKept ? token : undefined);
  if (session.value.person === stored('localStorage', 'person')) store('localStorage', 'person', undefined);
  // The next person must not see the searches of the last.
  for (const area of ['localStorage', 'sessionStorage'] as const) store(area, historyKey, undefined);
  session.set({ token });
}

export function setPerson(person: string, token: string): void {
  if (person !== session.value.person) setToken(undefined);
  store('localStorage', 'person', person);
  session.set({ token, person });
}

// Signing out in one tab signs out the others that share its token.
addEventListener('storage', ({ key, oldValue, newValue }) => {
  if (key === 'logboom.person' && oldValue === session.value.person) setToken(undefined);
  if (key === 'logboom.token' && newValue === null && oldValue === session.value.token) setToken(undefined);
});
