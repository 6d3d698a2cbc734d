import { Option, type Command } from 'commander';
import { lazyActions } from '../common/action.js';
import { describeDefaultDeadline, durationArgument, timeArgument } from '../common/context.js';
import type { CommandIo } from '../common/io.js';
import { examplesOf } from '../common/usage.js';

const examples = examplesOf('alert');

const overview = `
A rule is a LogQL query that the cluster watches. Its alerts carry sample lines,
and go to the receivers in the server's configuration: Slack, Teams, PagerDuty,
Alertmanagers and webhooks.
${examples('test rules.yaml --since 7d', 'apply rules.yaml', 'list', 'show Panic', 'silence Panic --for 2h')}`;

const applyHelp = `
The files are Loki's rule files. A group replaces the one of its name in its
namespace, which is the file's "namespace", or else its name without extension.
Nothing is stored unless all files are valid.

  groups:
    - name: shop
      rules:
        - alert: Panic
          expr: '{topic="shop"} |= "panic"'
        - alert: ManyErrors
          expr: sum by (host) (count_over_time({topic="shop"} |= "error" [5m])) > 50
          for: 10m
          annotations:
            summary: '{{ $value }} errors on {{ $labels.host }}'
${examples('apply rules.yaml', 'apply rules/*.yaml --prune --dry-run', 'apply - --namespace shop < rules.yaml')}`;

export function addAlertCommands(program: Command, io: CommandIo): void {
  const parent = program
    .command('alert')
    .description('apply, test, list, silence and delete alerting rules')
    .addHelpText('after', overview);
  // The import is lazy, because the help needs neither YAML nor LogQL.
  const finish = lazyActions(io, () => import('./actions.js'));
  const filtered = (command: Command): Command =>
    command.option('--namespace <name>', 'only this namespace').option('--group <name>', 'only groups of this name');
  const aboutFiles = 'YAML or JSON; - for standard input';

  const applying = parent
    .command('apply')
    .description('create or change the groups of rule files')
    .argument('<file...>', aboutFiles)
    .option('--namespace <name>', 'put all groups into this namespace')
    .option('--prune', 'delete the other groups of these namespaces')
    .option('--dry-run', 'only check them, and report what would change');
  finish(applying, 'apply', applyHelp);

  const testing = parent
    .command('test')
    .description('say when the rules of files would have fired; it stores and sends nothing')
    .argument('<file...>', aboutFiles)
    .option('--since <time>', 'from this time, or so long ago (default: 24h)', timeArgument)
    .option('--until <time>', 'up to this time (default: now)', timeArgument)
    .option('--rule <name>', 'only rules of this name');
  finish(testing, 'test', examples('test rules.yaml --since 7d', 'test rules.yaml --rule Panic -o json'));
  describeDefaultDeadline(testing, 'none');

  const listing = filtered(parent.command('list').alias('ls').description('list rules with their state and health'));
  listing.option('--firing', 'only rules that fire');
  finish(listing, 'list', examples('list', 'list --firing', 'list --namespace shop -o json'));

  const showing = filtered(parent.command('show').description('show rules with their alerts and sample lines'))
    .argument('[rule]', 'name of the rule (default: all)')
    .addOption(new Option('--yaml', 'print their whole groups in the form that apply takes'));
  finish(showing, 'show', examples('show Panic', 'show --group shop -o json', 'show --yaml > all-rules.yaml'));

  const aboutSilence = (name: string, description: string): Command =>
    filtered(parent.command(name).description(description))
      .argument('<rule>', 'name of the rule')
      .option('--fingerprint <hex>', 'only this alert, as `logboom alert show` names it');
  const silencing = aboutSilence('silence', "hold back the notifications of a rule's alerts for a time");
  silencing.requiredOption('--for <duration>', 'how long, such as 30m or 2d', durationArgument);
  finish(
    silencing,
    'silence',
    examples('silence Panic --for 2h', 'silence Panic --for 1d --fingerprint 9c2f01d4be7a3356'),
  );
  const unsilencing = aboutSilence('unsilence', "end a rule's silences early; alerts that still fire are sent");
  finish(unsilencing, 'unsilence', examples('unsilence Panic', 'unsilence Panic --namespace shop'));

  const deleting = parent
    .command('delete')
    .description('delete a group of rules, or all groups of a namespace; their alerts resolve')
    .argument('<namespace>', 'as `logboom alert list` shows it')
    .argument('[group]', 'name of the group (default: all)')
    .option('--dry-run', 'only report what would be deleted');
  finish(deleting, 'remove', examples('delete rules shop', 'delete rules --dry-run'));
}
