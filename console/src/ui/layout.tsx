/** The parts that pages are made of. */
import type { ComponentChildren, JSX } from 'preact';
import type { Tone } from './states.js';

interface SectionProps {
  readonly title: ComponentChildren;
  /** A sentence below the title. */
  readonly description?: ComponentChildren;
  /** At the right of the title. */
  readonly actions?: ComponentChildren;
  readonly children: ComponentChildren;
}

/** A page that scrolls, with space between its children. */
export function Page({ title, description, actions, children }: SectionProps): JSX.Element {
  return (
    <div class="page">
      <header class="row wrap">
        <div class="grow">
          <h1>{title}</h1>
          {description !== undefined && <p class="muted">{description}</p>}
        </div>
        {actions}
      </header>
      {children}
    </div>
  );
}

/** @param flush without padding, for a table */
export function Card({ flush = false, ...props }: SectionProps & { readonly flush?: boolean }): JSX.Element {
  return (
    <section class="card">
      <header class="row wrap">
        <div class="grow">
          <h2>{props.title}</h2>
          {props.description !== undefined && <p class="muted">{props.description}</p>}
        </div>
        {props.actions}
      </header>
      <div class={flush ? 'scroll-x' : 'card-body stack'}>{props.children}</div>
    </section>
  );
}

interface StatProps {
  readonly label: string;
  readonly value: ComponentChildren;
  readonly note?: ComponentChildren;
}

/** One figure. Several go into `<div class="stats">`. */
export function Stat({ label, value, note }: StatProps): JSX.Element {
  return (
    <div class="stat">
      <span class="muted">{label}</span>
      <strong>{value}</strong>
      {note !== undefined && <small class="muted">{note}</small>}
    </div>
  );
}

interface BadgeProps {
  readonly tone?: Tone;
  readonly children: ComponentChildren;
}

export function Badge({ tone = 'neutral', children }: BadgeProps): JSX.Element {
  return <span class={`badge ${tone}`}>{children}</span>;
}
