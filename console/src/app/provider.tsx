/** The way to the identity provider and back. */
import type { JSX } from 'preact';
import { useEffect } from 'preact/hooks';
import { adopt, asApiError, signInStep, type SessionJson } from '../lib/api.js';
import { navigate, useRoute } from '../lib/router.js';
import { session, setToken } from '../lib/session.js';
import { store, stored } from '../lib/storage.js';
import { Button, CodeBlock } from '../ui/controls.js';

export async function goToProvider(): Promise<void> {
  const { url } = await signInStep<{ url: string }>('start');
  // The view stays in this tab, so no link can choose where a sign-in ends.
  store('sessionStorage', 'return', location.hash);
  location.assign(url);
}

export async function signOut(): Promise<void> {
  try {
    if (session.value.person !== undefined) await signInStep('end');
    setToken(undefined);
  } catch (error) {
    setToken(undefined);
    const message = `The cluster could not end your sign-in, so close the browser. ${asApiError(error).message}`;
    session.set({ token: undefined, refusal: { reason: '', message } });
  }
}

async function finish(response: string): Promise<void> {
  const view = stored('sessionStorage', 'return');
  store('sessionStorage', 'return', undefined);
  try {
    adopt(await signInStep<SessionJson>('finish', { response }));
  } catch (error) {
    // The Back button or a stranger's link must not disturb somebody who is signed in.
    const { token, person } = session.value;
    if (view !== undefined || (token ?? person) === undefined) session.set({ token, refusal: asApiError(error) });
  }
  navigate(view?.startsWith('#/') ? view : '#/', { replace: true });
}

/** The page to which the provider returns. A response for `logboom login` is passed on only if the person says so. */
export function ProviderResponse(): JSX.Element {
  const { params } = useRoute();
  const response = params.toString();
  const port = /^cli\.(\d{1,5})\./.exec(params.get('state') ?? '')?.[1];
  useEffect(() => {
    if (port === undefined) void finish(response);
  }, [response]);
  if (port === undefined) return <main class="sign-in muted">Signing in…</main>;
  return (
    <main class="sign-in">
      <div class="card card-body stack">
        <h1>Sign in on the command line</h1>
        <p>
          Go on only if you have just run <code>logboom login</code> yourself. Send this code to nobody: it would sign
          them in as you.
        </p>
        {port !== '0' && (
          <Button kind="primary" onClick={() => location.replace(`http://127.0.0.1:${port}/?${response}`)}>
            Continue
          </Button>
        )}
        <p class="muted">
          {port === '0' ? 'Paste' : 'If the command runs on another machine, paste'} it into the terminal:
        </p>
        <CodeBlock code={response} />
      </div>
    </main>
  );
}
