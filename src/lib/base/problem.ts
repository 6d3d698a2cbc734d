import type { LogFields, Logger } from './ports/logger.js';

export const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));

/** Something that goes wrong for a while. It is logged when it begins and when it ends, not at each attempt. */
export class Problem {
  /** The cause, and what to do. */
  text: string | undefined;
  readonly #logger: Logger;
  readonly #messages: { readonly begins: string; readonly ends: string };
  readonly #fields: LogFields;
  readonly #loggedKinds = new Set<string>();

  constructor(logger: Logger, messages: { readonly begins: string; readonly ends: string }, fields: LogFields = {}) {
    this.#logger = logger;
    this.#messages = messages;
    this.#fields = fields;
  }

  /** @param kind one of a few; each is logged once */
  set(text: string, kind = ''): void {
    this.text = text;
    if (this.#loggedKinds.has(kind)) return;
    this.#loggedKinds.add(kind);
    this.#logger.warn(this.#messages.begins, { ...this.#fields, problem: text });
  }

  clear(): void {
    if (this.text === undefined) return;
    this.text = undefined;
    this.#loggedKinds.clear();
    this.#logger.info(this.#messages.ends, this.#fields);
  }
}
