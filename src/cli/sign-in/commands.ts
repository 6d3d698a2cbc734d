import type { Command } from 'commander';
import { withCommonOptions } from '../common/context.js';
import type { CommandIo } from '../common/io.js';

const loginHelp = `
Signs in with the cluster's identity provider, in a browser. Over SSH, open the
link on your own machine and paste the code that it shows. Commands without a
token then use the sign-in for the addresses that the cluster advertises, and
for those given here with --address. See docs/operate/sign-in.md.

Examples:
  logboom login https://logs.example.com
  logboom login https://a.example.com:7403 --tls-ca ca.pem --no-browser
`;

const logoutHelp = `
Examples:
  logboom logout
  logboom logout https://logs.example.com
`;

const whoamiHelp = `
The token is the password for PostgreSQL and Kafka, until it expires.

Examples:
  logboom whoami
  logboom whoami --print-token
`;

export function addSignInCommands(program: Command, io: CommandIo): void {
  const add = (name: 'login' | 'logout' | 'whoami', description: string, help: string): Command => {
    const command: Command = program
      .command(name)
      .description(description)
      .argument(name === 'login' ? '<url>' : '[url]', "address of the cluster's console")
      .addHelpText('after', help)
      .action(async () => (await import('./actions.js'))[name](io, command));
    return command;
  };
  const commands = [
    add('login', 'sign in to a cluster', loginHelp).option('--no-browser', 'print the link, and ask for the code'),
    add('logout', 'end your sign-in', logoutHelp),
    add('whoami', 'show your sign-in and its roles', whoamiHelp).option('--print-token', 'print only a fresh token'),
  ];
  for (const command of commands) withCommonOptions(command, io);
}
