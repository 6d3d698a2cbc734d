import { expect, test } from 'vitest';
import { sharesOf } from '../../../bench/peers/report/shares.js';

const sample = (thread: string, ...frames: string[]): string =>
  `${thread} \n${frames.map((frame) => `\t    ffff10 ${frame}\n`).join('')}\n`;

test('a sample counts once, for what its innermost frame works at', () => {
  const script = [
    sample('swapper', 'default_idle ([kernel.kallsyms])'),
    sample('node', 'copy_user ([kernel.kallsyms])', 'tcp_sendmsg ([kernel.kallsyms])', 'uv__write (/usr/bin/node)'),
    sample('node', 'free (/lib/libc.so.6)', 'v8::internal::Heap::CollectGarbage (/usr/bin/node)'),
    sample('node', '[unknown] (/tmp/perf-17.map)', 'uv_run (/usr/bin/node)'),
    sample('cron', 'main (/usr/sbin/cron)'),
  ].join('');

  expect(sharesOf(script)).toMatchObject({
    idle: 20,
    'kernel: network': 20,
    'V8 collects': 20,
    JavaScript: 20,
    other: 20,
  });
});

test('no samples give no shares', () => {
  expect(sharesOf('\n')).toEqual({});
});
