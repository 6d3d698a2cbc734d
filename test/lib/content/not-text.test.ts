import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { describeNotText } from '../../../src/lib/content/not-text.js';

const noise = createHash('shake256', { outputLength: 900 }).update('noise').digest();
const latin1 = (text: string): Buffer => Buffer.from(text, 'latin1');

describe('describeNotText', () => {
  it.each([
    ['a tar archive', execFileSync('tar', ['-cf', '-', 'package.json'])],
    ['ELF', readFileSync('/bin/sh')],
    ['a zip archive', latin1('PK\x03\x04\x14\0')],
    ['evtx', latin1('ElfFile\0\0\0')],
    ['a systemd journal', latin1('LPKSHHRH\x02\0\0\0')],
    ['wtmp', latin1('\x07\0\0\0\x10\x27\0\0pts/0'.padEnd(384, '\0'))],
    ['binary data', noise],
  ])('names %s', (name, head) => expect(describeNotText(head)).toContain(name));

  it.each([
    ['nothing', latin1('')],
    ['a hole', latin1(`${'\0'.repeat(900)}up\n`)],
    ['NULs and bad bytes', latin1('a\0b\xff\xfe\x02\n'.repeat(50))],
    ['colours and FIX', latin1('\x1b[31m8=FIX.4.4\x019=5\x01\x1b[0m\n'.repeat(50))],
    ['a quoted packet', Buffer.concat([latin1('12:00:01 bad request: '), noise])],
    ['lines behind damage', Buffer.concat([noise, latin1('\nthe pump has started\n')])],
    ['UTF-16', Buffer.from('\ufeffАБВГДЕЖЗИЙК\n'.repeat(9), 'utf16le')],
    ['a word like a signature', latin1('PAR1 is down\n')],
  ])('takes %s for text', (_name, head) => expect(describeNotText(head)).toBeUndefined());
});
