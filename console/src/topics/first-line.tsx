/** The ways to send logs. */
import type { JSX } from 'preact';
import { useRef } from 'preact/hooks';
import { urlOf } from '../lib/api.js';
import { session } from '../lib/session.js';
import { Button, CodeBlock } from '../ui/controls.js';
import { Icon } from '../ui/icon.js';

type OnFiles = (files: readonly File[]) => void;

export function FirstLine({ onFiles }: { readonly onFiles: OnFiles }): JSX.Element {
  const input = useRef<HTMLInputElement>(null);
  const header = session.value.token === undefined ? '' : ' -H "Authorization: Bearer $LOGBOOM_TOKEN"';
  const onChange = ({ currentTarget }: { readonly currentTarget: HTMLInputElement }): void => {
    onFiles(Array.from(currentTarget.files ?? []));
    // So that the same file can be chosen again.
    currentTarget.value = '';
  };
  return (
    <div class="first-line">
      <div class="drop-zone empty">
        <Icon name="upload" />
        <h2>Drop a log file here</h2>
        <p>Each line becomes a record. Plain text, gzip or zstd.</p>
        <Button kind="primary" onClick={() => input.current?.click()}>
          Choose a file
        </Button>
        <input ref={input} type="file" multiple hidden onChange={onChange} />
      </div>
      <div class="stack">
        <h3>Send a line</h3>
        <CodeBlock code={`curl${header} -d 'hello from curl' ${urlOf('/v1/topics/hello/records').href}`} />
        <h3>Follow files</h3>
        <CodeBlock code="logboom agent --topic system '/var/log/*.log'" />
        <h3>Or try demo logs first</h3>
        <CodeBlock code="logboom demo" />
        <p class="muted">
          In a checkout, write <code>npx logboom</code>. Add <code>--address HOST:PORT</code> unless the node is at
          127.0.0.1:7400. The console’s port also takes OpenTelemetry and Loki’s push.
        </p>
      </div>
    </div>
  );
}
