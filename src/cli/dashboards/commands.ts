import type { Command } from 'commander';
import { lazyActions } from '../common/action.js';
import type { CommandIo } from '../common/io.js';
import { examplesOf } from '../common/usage.js';

const examples = examplesOf('dashboard');

const overview = `
The console shows dashboards and saved searches, and can make them. These
commands keep them in files.
${examples('list', 'export > team.yaml', 'apply team.yaml')}`;

const applyHelp = `
Each replaces the one of its name, unless that would lose a change made in the
console or with another token. Nothing is stored unless all files are valid.

  dashboards:
    - name: Shop
      from: 6h
      panels:
        - { title: Errors, show: count, topic: shop, query: 'level:error' }
        - { title: Slow, show: chart, topic: shop, query: 'duration_ms>1000' }
  searches:
    - { name: Failed requests, query: 'status>=500', columns: [status, path] }
${examples('apply team.yaml', 'apply dashboards/*.yaml --dry-run')}`;

export function addDashboardCommands(program: Command, io: CommandIo): void {
  const parent = program
    .command('dashboard')
    .description('list, apply, export and delete dashboards and saved searches')
    .addHelpText('after', overview);
  // The import is lazy, because the help needs no YAML.
  const finish = lazyActions(io, () => import('./actions.js'));

  const listing = parent.command('list').alias('ls').description('list dashboards and saved searches');
  finish(listing, 'list', examples('list', 'list -o json'));

  const applying = parent
    .command('apply')
    .description('create or change the dashboards and saved searches of files')
    .argument('<file...>', 'YAML or JSON; - for standard input')
    .option('--force', 'also replace changes made in the console or with another token')
    .option('--dry-run', 'only check them, and report what would change');
  finish(applying, 'apply', applyHelp);

  const exporting = parent
    .command('export')
    .description('print dashboards and saved searches in the form that apply takes')
    .argument('[name...]', 'names of dashboards (default: all, and all saved searches)')
    .option('--search', 'export saved searches, not dashboards');
  finish(exporting, 'print', examples('export > team.yaml', 'export Shop', 'export --search "Failed requests"'));

  const listingVersions = parent
    .command('history')
    .description('list the versions of a dashboard or a saved search, newest first')
    .argument('[name]', 'as `logboom dashboard list` shows it (default: all, and all saved searches)')
    .option('--search', 'a saved search, not a dashboard');
  finish(listingVersions, 'history', examples('history Shop', 'history -o json | grep TEXT'));

  const rollingBack = parent
    .command('rollback')
    .description('save an earlier version again, as the newest')
    .argument('<name>', 'as `logboom dashboard list` shows it')
    .argument('<version>', 'as `logboom dashboard history` shows it')
    .option('--search', 'a saved search, not a dashboard');
  finish(rollingBack, 'rollback', examples('rollback Shop 2s-14'));

  const deleting = parent
    .command('delete')
    .description('delete a dashboard or a saved search, with the versions that you may see')
    .argument('<name>', 'as `logboom dashboard list` shows it')
    .option('--search', 'delete a saved search, not a dashboard');
  finish(deleting, 'remove', examples('delete Shop', 'delete --search "Failed requests"'));
}
