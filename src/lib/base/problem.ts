import type { LogFields, Logger } from './ports/logger.js';

/** An ongoing failure, which is logged when it begins and when it ends rather than at each attempt. */
export class Problem {
  /** The cause and its remedy, or undefined while there is no problem. */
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

  /** @param kind one of a few categories, each of which is logged once until `clear` */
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
