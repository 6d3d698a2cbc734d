/** `logboom alert` against a node. */
import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { eventually } from '../../support/patience.js';
import { ServedCommands } from '../served-commands.js';

const served = new ServedCommands(['--partitions=2']);
const { run, file } = served;
const alert = (line: string, stdin = ''): ReturnType<typeof run> => run(['alert', ...line.split(' ')], { stdin });
const textOf = async (line: string, stdin = ''): Promise<string> => {
  const { code, errors, text } = await alert(line, stdin);
  expect(code, errors).toBe(0);
  return text;
};

const groupOf = (name: string, topic = 'web'): string => `  - name: ${name}
    rules:
      - alert: ${name}Panic
        expr: '{topic="${topic}"} |= "panic"'
        labels: { onCall: ops }
        annotations:
          summary: '{{ $value | humanize }} on {{ $labels.topic }}'
`;
const rules = (...names: string[]): string => `groups:\n${names.map((name) => groupOf(name)).join('')}`;

test('groups are applied, listed, printed, pruned and deleted', async () => {
  const [one, two] = [await file('one.yaml', rules('A', 'B')), await file('two.yml', rules('A'))];
  expect(await textOf(`apply ${one} --dry-run`)).toBe('one A: would be created\none B: would be created\n');
  expect(await textOf('list')).toBe('');
  expect(await textOf(`apply ${one} ${two}`)).toBe('one A: created\none B: created\ntwo A: created\n');
  expect(await textOf('list --group A')).toMatch(
    /^RULE +NAMESPACE +GROUP +STATE +ALERTS +HEALTH\nAPanic +one +A +inactive +0 .*\nAPanic +two /,
  );
  expect(await textOf('list --firing')).toBe('');
  expect(await textOf('apply -', await textOf('show --yaml'))).toBe(
    'one A: unchanged\none B: unchanged\ntwo A: unchanged\n',
  );

  expect(await textOf('apply - --namespace one --prune', rules('B'))).toBe('one B: unchanged\none A: deleted\n');
  expect(await textOf('delete one --dry-run')).toBe('one B: would be deleted\n');
  expect((await run(['alert', 'delete', 'one', ''])).code).toBe(2);
  expect(JSON.parse(await textOf('delete one B -o json'))).toEqual({
    namespace: 'one',
    group: 'B',
    change: 'deleted',
    dry_run: false,
  });
  expect(await textOf('delete two')).toBe('two A: deleted\n');
  for (const line of ['delete two', 'delete two --dry-run', 'show APanic'])
    expect((await alert(line)).errors).toMatch(/\(RULE_GROUP_NOT_FOUND\)\nSee `logboom alert list`/);
});

test('nothing is stored unless all files are valid', async () => {
  const good = await file('good.yaml', rules('A'));
  const recording = await file('recording.yaml', rules('A').replace('alert:', 'record:'));
  const { code, errors } = await alert(`apply ${good} ${recording}`);
  expect(code).toBe(2);
  expect(errors).toContain(`${recording}:4: group "A", rule "APanic": record: a recording rule `);
  // Only the server knows this limit.
  const long = await file('long.yaml', rules('x'.repeat(300)));
  expect((await alert(`apply ${good} ${long}`)).errors).toContain('RULE_INVALID');
  expect((await alert(`apply ${good} ${await file('good.yml', rules('A'))}`)).errors).toContain(`is in ${good} too`);
  expect(await textOf('list --namespace good')).toBe('');
});

test('an alert is shown and tested with its lines, which do nothing to a terminal', async () => {
  const path = await file('shop.yaml', `groups:\n${groupOf('Shop', 'shop')}`);
  await run(['append', 'shop'], { stdin: 'starting\n' });
  expect(await textOf(`test ${path} --since 1h`)).toContain('ShopPanic: would not have fired');
  await textOf(`apply ${path}`);
  const line = 'panic: \u001b[2J\u009b{{ $value }}';
  await run(['append', 'shop'], { stdin: `${line}\n` });
  // On a busy machine an answer comes without the lines and annotations that take too long.
  await eventually(async () => {
    const shown = await textOf('show ShopPanic');
    expect(shown).toMatch(/\nfiring since 20.*, 1 line\n {2}\{onCall="ops"\}\n {2}summary: 1 on shop\n/);
    expect(shown).toContain(' panic: \\x1b[2J\\x9b{{ $value }}\n');
    const json = await textOf('show ShopPanic -o json');
    expect(JSON.parse(json)).toMatchObject({
      name: 'ShopPanic',
      alerts: [{ labels: { onCall: 'ops' }, samples: [{ line }] }],
    });
    const tested = await textOf(`test ${path} --since 1h`);
    expect(tested).toMatch(/^ShopPanic: would have fired 1 time [^]* panic: \\x1b/);
    expect((shown + json + tested).replaceAll('\n', '')).not.toMatch(/\p{Cc}/u);
  });
  expect(await textOf('list --firing')).toMatch(/ShopPanic +shop +Shop +firing +1 /);
  expect(JSON.parse(await textOf(`test ${path} -o json`))).toMatchObject({ name: 'ShopPanic', total: 1 });
  expect((await alert(`test ${path} --rule Other`)).errors).toContain('there is no rule Other');
  await textOf('delete shop');
});

test('a rule or one alert is silenced, listed as such, and released', async () => {
  await run(['append', 'noisy'], { stdin: 'starting\n' });
  for (const namespace of ['here', 'there'])
    await textOf(`apply - --namespace ${namespace}`, `groups:\n${groupOf('Noisy', 'noisy')}`);
  expect((await alert('silence NoisyPanic --for 2h')).errors).toContain(
    '--namespace here --group Noisy, --namespace there',
  );
  await textOf('delete there');
  await run(['append', 'noisy'], { stdin: 'panic\n' });
  const fingerprint = await eventually(async () => /fingerprint: (\w{16})/.exec(await textOf('show NoisyPanic'))![1]);
  const made = JSON.parse(await textOf('silence NoisyPanic --for 2h -o json')) as Record<string, number>;
  expect(made['until_unix_ms']! - made['from_unix_ms']!).toBeCloseTo(7_200_000, -1);
  await textOf(`silence NoisyPanic --for 1d --fingerprint ${fingerprint}`);
  expect(await textOf('list --namespace here')).toMatch(
    new RegExp(`SILENCED\\nNoisyPanic .* firing .* until 20\\S+ \\(alert ${fingerprint}\\), until 20`),
  );
  expect(await textOf('show NoisyPanic')).toMatch(/1 line\n {2}silenced until 20/);
  for (const line of [
    'silence NoisyPanic',
    'silence NoisyPanic --for 0s',
    'silence NoisyPanic --for 1h --fingerprint=',
  ])
    expect((await alert(line)).code).toBe(2);
  expect((await alert('silence Nosy --for 1h')).errors).toContain('there is no rule "Nosy"');
  expect((await alert(`unsilence NoisyPanic --fingerprint ${fingerprint}`)).errors).toContain('rule stays silenced');
  expect(await textOf('unsilence NoisyPanic')).toBe('NoisyPanic: the silence has ended\n');
  expect((await alert('unsilence NoisyPanic')).errors).toContain('has no such silence');
  expect(await textOf('list --namespace here')).not.toContain('SILENCED');
  await textOf('delete here');
});

test('apply and test warn of rules that would stay silent, and list of alerts that go nowhere', async () => {
  await run(['append', 'till'], { stdin: 'starting\n' });
  const fileOf = (expr: string): string =>
    JSON.stringify({ namespace: 'doubts', groups: [{ name: 'g', rules: [{ alert: 'R', expr }] }] });
  const [typo, label, right] = ['{topic="tlil"}', '{topic="till", job="x"} |= "a"', '{topic="till"} |= "panic"'];
  // A busy node leaves out a warning that takes too long.
  await eventually(async () => {
    expect((await alert('apply -', fileOf(typo))).errors).toContain('warning: R: There is no topic "tlil" yet.');
    expect(await textOf('test -', fileOf(typo))).toContain('warning: There is no topic "tlil" yet.');
    expect(await textOf('test -', fileOf(label))).toContain('No record of this time matches {topic="till", job="x"}.');
  });
  expect(await textOf('test -', fileOf(right))).not.toContain('warning');
  expect((await alert('apply -', fileOf(right))).errors).toBe('');
  expect((await alert('list')).errors).toContain('alerts are sent nowhere');
  await textOf('delete doubts');
});

test('a test ends at the deadline that is given', async () => {
  const silent = createServer((socket) => socket.resume().on('error', () => undefined)).listen(0, '127.0.0.1');
  onTestFinished(() => void silent.close());
  await once(silent, 'listening');
  const address = `127.0.0.1:${(silent.address() as AddressInfo).port}`;
  const { code, errors } = await alert(`test - --deadline 200ms --address ${address}`, rules('Shop'));
  expect(code).not.toBe(0);
  expect(errors).toContain('DEADLINE_EXCEEDED');
});

test('a recording rule is tested, applied and listed under the name of its metric', async () => {
  const sums = await file(
    'sums.yaml',
    'name: g\ninterval: 1s\nrules: [{ record: "a:sum", expr: vector(7), labels: { team: web } }]',
  );
  expect(await textOf(`test ${sums} --since 1m`)).toMatch(
    /^a:sum: would have recorded 1 series.*\{team="web"\} 7 at /s,
  );
  expect((await alert(`apply ${sums}`)).errors).toContain('warning: a:sum: Its samples are sent nowhere');
  await eventually(async () =>
    expect(await textOf('list --namespace sums')).toMatch(/a:sum +sums +g +records 1 series/),
  );
  expect(await textOf('show a:sum --yaml')).toContain('- record: a:sum');
  expect(await textOf(`apply ${sums}`)).toBe('sums g: unchanged\n');
});
