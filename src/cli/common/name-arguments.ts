import { Argument } from 'commander';

/** `topics` is a comma-separated list. */
export type NameKind = 'stream' | 'topic' | 'topics';

/** An argument that names existing streams or topics, which shell completion gets from the server. */
export class NameArgument extends Argument {
  readonly kind: NameKind;

  constructor(name: string, description: string, kind: NameKind) {
    super(name, description);
    this.kind = kind;
  }
}
