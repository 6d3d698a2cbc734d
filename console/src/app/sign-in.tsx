import type { JSX } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { api } from '../lib/api.js';
import { setToken, type Session } from '../lib/session.js';
import { useAction } from '../lib/use-action.js';
import { useLoad } from '../lib/use-load.js';
import { Button, Field } from '../ui/controls.js';
import { Notice } from '../ui/states.js';
import { Text } from '../ui/text.js';
import logo from './logo.svg';
import { goToProvider } from './provider.js';

/** The URL stays as it is, so a link leads to its view once the token is given. */
export function SignIn({ refusal }: { readonly refusal: NonNullable<Session['refusal']> }): JSX.Element {
  const input = useRef<HTMLInputElement>(null);
  const [isKept, setKept] = useState(false);
  const [problem, setProblem] = useState(refusal.reason === 'TOKEN_MISSING' ? undefined : refusal.message);
  const hasProvider = useLoad((signal) => api<{ enabled: boolean }>('/v1/sign-in', { signal }), []).data?.enabled;
  const leaving = useAction();
  const shownProblem = leaving.error?.message ?? problem;
  useLayoutEffect(() => input.current?.focus(), []);
  const submit = (event: Event): void => {
    event.preventDefault();
    const token = (input.current?.value ?? '').trim().replace(/^Bearer\s+/i, '');
    // Anything else cannot go into a header.
    if (/^[\x20-\x7e]+$/.test(token)) setToken(token, isKept);
    else setProblem('A token has only ASCII letters, digits and punctuation. Copy it again.');
  };
  return (
    <main class="sign-in">
      <form class="card card-body stack" onSubmit={submit}>
        <img src={logo} alt="" width="36" height="36" />
        <div>
          <h1>Sign in to Logboom</h1>
          <p class="muted">
            {hasProvider ? 'Use your account, or a token.' : 'This node needs a token.'} An operator creates tokens with{' '}
            <code>logboom token create</code>.
          </p>
        </div>
        {shownProblem !== undefined && (
          <Notice tone="bad">
            <Text value={shownProblem} />
          </Notice>
        )}
        {hasProvider && (
          <Button kind="primary" disabled={leaving.isRunning} onClick={() => leaving.run(goToProvider)}>
            Continue with single sign-on
          </Button>
        )}
        <Field label="Token">
          <input ref={input} type="password" autocomplete="current-password" required />
        </Field>
        <label class="row">
          <input type="checkbox" checked={isKept} onChange={(event) => setKept(event.currentTarget.checked)} />
          Stay signed in on this device
        </label>
        <Button kind={hasProvider ? 'plain' : 'primary'} type="submit">
          Sign in
        </Button>
      </form>
    </main>
  );
}
