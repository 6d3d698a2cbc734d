/** Changes of the server's source text. */

export interface Patch {
  /** Relative to the project's root. */
  readonly file: string;
  /** Text that must occur in the file exactly once. */
  readonly find: string;
  readonly replace: string;
}

export const replace = (file: string, find: string, text: string): Patch => ({ file, find, replace: text });
export const remove = (file: string, find: string): Patch => replace(file, find, '');
export const before = (file: string, find: string, text: string): Patch => replace(file, find, `${text} ${find}`);
export const after = (file: string, find: string, text: string): Patch => replace(file, find, `${find} ${text}`);
