/** Buttons and other controls. Inputs, selects and tables are plain elements: components.css styles them. */
import type { ComponentChildren, JSX } from 'preact';
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { Icon, type IconName } from './icon.js';

export interface ButtonProps {
  readonly kind?: 'primary' | 'plain' | 'quiet';
  readonly icon?: IconName;
  /** The name of a button that has only an icon, and its tooltip. */
  readonly label?: string;
  readonly type?: 'button' | 'submit';
  readonly small?: boolean;
  readonly disabled?: boolean;
  readonly pressed?: boolean;
  readonly onClick?: () => void;
  readonly children?: ComponentChildren;
}

export function Button({ kind = 'plain', icon, label, type = 'button', children, ...rest }: ButtonProps): JSX.Element {
  return (
    <button
      class={`button ${kind}${children === undefined ? ' square' : ''}${rest.small ? ' small' : ''}`}
      type={type}
      title={label}
      aria-label={children === undefined ? label : undefined}
      aria-pressed={rest.pressed}
      disabled={rest.disabled}
      onClick={() => rest.onClick?.()}
    >
      {icon !== undefined && <Icon name={icon} />}
      {children}
    </button>
  );
}

async function copy(text: string): Promise<void> {
  if (isSecureContext) return navigator.clipboard.writeText(text);
  // A page that came over plain HTTP from another machine has no `navigator.clipboard`.
  const fill = (event: ClipboardEvent): void => {
    event.clipboardData?.setData('text/plain', text);
    event.preventDefault();
  };
  document.addEventListener('copy', fill, { once: true });
  document.execCommand('copy');
}

export function CopyButton({ text, label = 'Copy' }: { readonly text: string; readonly label?: string }): JSX.Element {
  const [isCopied, setCopied] = useState(false);
  useEffect(() => {
    const timer = isCopied ? setTimeout(() => setCopied(false), 1500) : undefined;
    return () => clearTimeout(timer);
  }, [isCopied]);
  const onClick = (): void => void copy(text).then(() => setCopied(true));
  return <Button kind="quiet" small icon={isCopied ? 'check' : 'copy'} label={label} onClick={onClick} />;
}

/** A command or a file to copy. */
export function CodeBlock({ code }: { readonly code: string }): JSX.Element {
  return (
    <div class="code-block">
      <pre tabIndex={0}>{code}</pre>
      <CopyButton text={code} />
    </div>
  );
}

export interface Tab {
  readonly label: string;
  readonly href: string;
  readonly isCurrent: boolean;
}

/** Links, because the tab is a part of the URL. */
export function Tabs({ label, tabs }: { readonly label: string; readonly tabs: readonly Tab[] }): JSX.Element {
  return (
    <nav class="tabs" aria-label={label}>
      {tabs.map((tab) => (
        <a key={tab.label} href={tab.href} aria-current={tab.isCurrent ? 'true' : undefined}>
          {tab.label}
        </a>
      ))}
    </nav>
  );
}

interface FieldProps {
  readonly label: string;
  readonly hint?: string;
  readonly children: ComponentChildren;
}

/** A label above one input. */
export function Field({ label, hint, children }: FieldProps): JSX.Element {
  return (
    <label class="field">
      <span>{label}</span>
      {children}
      {hint !== undefined && <small>{hint}</small>}
    </label>
  );
}

interface DialogProps {
  readonly title: string;
  readonly wide?: boolean;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}

/** Modal, and open for as long as it is rendered. */
export function Dialog({ title, wide = false, onClose, children }: DialogProps): JSX.Element {
  const ref = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => ref.current?.showModal(), []);
  // By way of `close`, which gives the focus back.
  const close = (): void => ref.current?.close();
  return (
    <dialog
      ref={ref}
      class={wide ? 'dialog wide' : 'dialog'}
      aria-label={title}
      onClose={onClose}
      onMouseDown={(event) => event.target === ref.current && close()}
    >
      <header>
        <h2>{title}</h2>
        <Button kind="quiet" icon="close" label="Close" onClick={close} />
      </header>
      <div class="dialog-body">{children}</div>
    </dialog>
  );
}
