/** The token. It goes into a header and never into a cookie or a URL, so no other page can make the browser send it. */
import { store, stored } from './storage.js';
import { Store } from './store.js';

export interface Session {
  readonly token: string | undefined;
  /** Set when the node has answered 401: the shell then asks for a token. */
  readonly refusal?: { readonly reason: string; readonly message: string };
}

export const session = new Store<Session>({
  token: stored('sessionStorage', 'token') ?? stored('localStorage', 'token'),
});

/** @param isKept also for other tabs, and after the browser is closed */
export function setToken(token: string | undefined, isKept = false): void {
  store('sessionStorage', 'token', isKept ? undefined : token);
  store('localStorage', 'token', isKept ? token : undefined);
  session.set({ token });
}

// Signing out in one tab signs out the others that share its token.
addEventListener('storage', ({ key, oldValue, newValue }) => {
  if (key === 'logboom.token' && newValue === null && oldValue === session.value.token) setToken(undefined);
});
