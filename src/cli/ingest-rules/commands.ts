import type { Command } from 'commander';
import { makeContext, repeatedArgument, withCommonOptions } from '../common/context.js';
import type { CommandIo } from '../common/io.js';
import { examplesOf } from '../common/usage.js';
import type * as actions from './actions.js';

const examples = examplesOf('ingest-rules');

const overview = `
Nodes apply these rules before they write a record. Of the agent, Kafka, gRPC
appends such as \`logboom append\`, and HTTP with a producer_id, they only mask the
records, and only with \`allWriters: true\`.
For alerting rules, see \`logboom alert\`.
${examples('try rules.yaml sample.log', 'apply rules.yaml', 'show')}`;

const applyHelp = `
Each set replaces the one of its name. Nothing is stored unless all are valid.
The exit code is 1 if a node has not confirmed the rules.

  rules:
    - name: web
      topics: [web, 'app-*']
      drop: ['GET /healthz', { where: { level: debug } }]
      mask: ['card=(?<value>\\d+)']
      allWriters: true
      route: [{ to: 'team-{team}' }]
${examples('apply rules.yaml')}`;

const tryHelp = `
This needs no server, so it checks neither tokens nor maxTopics.
${examples('try rules.yaml sample.log', 'try rules.yaml --topic web --label team=shop < sample.log')}`;

export function addIngestRuleCommands(program: Command, io: CommandIo): void {
  const parent = program
    .command('ingest-rules')
    .description('drop, mask and route records on the server')
    .addHelpText('after', overview);
  const finish = (command: Command, name: keyof typeof actions, help: string): Command =>
    withCommonOptions(command, io)
      .addHelpText('after', help)
      .action(async () => {
        const options = command.opts<actions.RuleOptions>();
        // The import is lazy, because the help needs neither YAML nor patterns.
        await (await import('./actions.js'))[name](makeContext(io, options.output), command.args, options);
      });

  const trying = parent
    .command('try')
    .description('show what the rules of a file do to sample lines, and store nothing')
    .argument('<file>', 'the rules, as YAML or JSON')
    .argument('[sample]', 'a file of text or JSON Lines (default: standard input)')
    .option('--topic <name>', "the topic that the lines are sent to (default: the file's first)")
    .option('--label <key=value>', 'a label of the lines; repeatable', repeatedArgument);
  finish(trying, 'tryLines', tryHelp);

  const applying = parent
    .command('apply')
    .description('create or change the rule sets of files')
    .argument('<file...>', 'YAML or JSON; - for standard input')
    .option('--reset-topics', "count these sets' topics against maxTopics from zero again");
  finish(applying, 'apply', applyHelp);

  const showing = parent
    .command('show')
    .alias('list')
    .description('print rule sets in the form that apply takes')
    .argument('[name]', 'one set (default: all)');
  finish(showing, 'show', examples('show > rules.yaml', 'show web -o json'));

  const deleting = parent.command('delete').description('delete a rule set').argument('<name>', 'the name of the set');
  finish(deleting, 'remove', examples('delete web'));
}
