import { Command } from 'commander';
import { expect, onTestFinished, test, vi } from 'vitest';
import { lokiAnswer, unlessWrong, victoriaLogsAnswer } from '../../bench/driver/answers.js';
import { Report } from '../../bench/driver/report.js';
import { repeatable } from '../../bench/support/flags.js';

test('the report has a ratio where both systems have a figure', () => {
  const report = new Report();
  report.add('Logboom', { ms: 3, MB: 120.4 }, 'a: ');
  report.add('VictoriaLogs', { 'a: ms': 2 });
  expect(report.toString().split('\n')).toEqual([
    '       Logboom  ratio  VictoriaLogs',
    'a: ms        3   1.50             2',
    'a: MB      120      -             -',
  ]);
});

test('the responses of both systems are reduced to the same answer', () => {
  const query = { kind: 'graph', by: 'app' } as const;
  const loki = '{"data":{"result":[{"metric":{"app":"cart"},"values":[[1,"2"],[2,"3"]]}]}}';
  expect([...lokiAnswer(loki, query)]).toEqual([['cart', 5]]);
  expect([...victoriaLogsAnswer('{"app":"cart","n":"2"}\n{"app":"cart","n":"3"}\n', query)]).toEqual([['cart', 5]]);
});

test('a wrong answer has no time, and fails the run', async () => {
  const { exitCode } = process;
  const printed = vi.spyOn(console, 'error').mockReturnValue();
  onTestFinished(() => {
    process.exitCode = exitCode;
    printed.mockRestore();
  });
  expect(await unlessWrong('a count', () => Promise.reject(new Error('1, not 2')))).toBeNaN();
  expect(printed).toHaveBeenCalledWith('WRONG: a count: 1, not 2');
  expect(process.exitCode).toBe(1);
});

test('the values of a repeated flag replace its default', () => {
  const parse = (...args: string[]): unknown =>
    new Command()
      .addOption(repeatable('--part <name>', '', ['a', 'b', 'c', 'd']))
      .parse(args, { from: 'user' })
      .opts();
  expect(parse()).toEqual({ part: ['a', 'b', 'c', 'd'] });
  expect(parse('--part=d', '--part=a,b')).toEqual({ part: ['d', 'a', 'b'] });
});
