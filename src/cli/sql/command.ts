/** Defines `logboom sql`. The implementation is loaded only when it runs. */
import type { Command } from 'commander';
import { describeDefaultDeadline, givenDeadline, repeatedArgument, withCommonOptions } from '../common/context.js';
import type { CommandIo } from '../common/io.js';
import type { SqlCommandOptions } from './run-statement.js';
import { staleOption } from '../common/stale.js';

const examples = `
The dialect is DuckDB's, and statements only read. Each topic is a table with
the columns time, append_time, shard, seq, line and attributes. The files of an
export are the table archive."NAME".

Without a statement it prompts for statements in a terminal, and otherwise runs
those of standard input until one fails. Ctrl-C cancels a statement.

--output text is a table, json has an object on each line, and csv has a header.

Examples:
  logboom sql 'SELECT count(*) FROM web'
  logboom sql "SELECT time, line FROM web WHERE line LIKE '%timeout%' LIMIT 20"
  logboom sql "SELECT line->>'status' AS status, count(*) FROM web GROUP BY 1"
  logboom sql 'SELECT * FROM web WHERE time > $1' --param 2026-01-31T12:00:00Z
  logboom sql 'SELECT time, line FROM archive.lake' -o csv > web.csv
  logboom sql < report.sql
`;

export function addSqlCommand(program: Command, io: CommandIo): void {
  const command = program
    .command('sql')
    .description('run SQL over topics and archives')
    .argument('[statement]', 'the statement')
    .option('--param <value>', 'for $1, then $2 ...; repeatable', repeatedArgument)
    .option('--raw-csv', 'in CSV, do not guard cells that a spreadsheet would run as formulas')
    .option('--partial', 'succeed even if records are deleted during the statement, and report which')
    .addOption(staleOption().implies({ partial: true }))
    .option('--explain', 'show query statistics')
    .option('--no-pushdown', 'read every record, without the search index')
    .addHelpText('after', examples)
    .action(async (statement: string | undefined) => {
      const { runSql } = await import('./run-sql.js');
      const options = command.opts<SqlCommandOptions>();
      await runSql(io, statement, { ...options, statementDeadlineMs: givenDeadline(command) });
    });
  describeDefaultDeadline(withCommonOptions(command, io, ['text', 'csv', 'json']), 'none for a statement, else 10s');
}
