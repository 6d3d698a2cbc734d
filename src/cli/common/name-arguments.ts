import { Argument, Option, type Command } from 'commander';

/** `topics` is a comma-separated list. */
export type NameKind = 'stream' | 'topic' | 'topics' | 'group' | 'export';

/** An argument that names existing streams, topics, groups or exports, which shell completion gets from the server. */
export class NameArgument extends Argument {
  readonly kind: NameKind;

  constructor(name: string, description: string, kind: NameKind) {
    super(name, description);
    this.kind = kind;
  }
}

/** An option whose value is completed like a `NameArgument`. */
export class NameOption extends Option {
  readonly kind: NameKind;

  constructor(flags: string, description: string, kind: NameKind) {
    super(flags, description);
    this.kind = kind;
  }
}

/** Returns a function that adds to `parent` a command whose argument is a name of this kind. */
export function namedCommands(parent: Command, kind: NameKind): (name: string, description: string) => Command {
  return (name, description) =>
    parent
      .command(name)
      .description(description)
      .addArgument(new NameArgument('<name>', `name of the ${kind}`, kind));
}
