import fc from 'fast-check';
import { BlockList } from 'node:net';
import { expect, it } from 'vitest';
import { rounds } from '../../../support/rounds.js';
import { refusalOf, run } from './records.js';

it.each([
  ['10.1.2.3', 'from 10.1.2.3:443', true],
  ['10.1.2.3', 'refused 10.1.2.3.', true],
  ['10.1.2.3', '::ffff:10.1.2.3', true],
  ['10.1.2.3', '110.1.2.3 10.1.2.33 10.1.2.3.4 10.1.2 10.1.02.3 10..1.2.3', false],
  ['10.1.2.200/25', '1.1.1.1,10.1.2.128', true],
  ['10.1.2.200/25', '10.1.2.127 10.1.2.256', false],
  ['10.0.0.250-10.0.1.5', '10.0.1.0', true],
  ['10.0.0.250-10.0.1.5', '10.0.1.6 10.0.0.249', false],
  ['0.0.0.0/0', 'fd00::1 at 12:30:45', false],
  ['fd00::/16', '[FD00:0:0:0:0:0:0:1]:80', true],
  ['fd00::1', 'source:fd00::1: refused', true],
  ['fe80::/10', 'fe80::1%eth0', true],
  ['::ffff:0:0/96', '::ffff:10.1.2.3', true],
  ['::/0', '10.1.2.3 12:30:45 std::bad 00:1a:2b:3c:4d:5e', false],
])('ip("%s") in %j: %s', (network, text, isFound) => {
  const passes = (stage: string): boolean => run(`${stage} ip("${network}")`, text, { peer: text }) !== undefined;
  expect(['|=', '!=', '| peer =', '| peer !='].map(passes)).toEqual([isFound, !isFound, isFound, !isFound]);
});

it('is an alternative like any other, and passes no record without the label', () => {
  expect(run('|= "other" or ip("::1") or ip("10.0.0.0/8")', 'at 10.1.1.1')).toBeDefined();
  expect(run('|= "at" |= ip("::1") or ip("::2") or ip("::3")', 'at ::3')).toBeDefined();
  expect(run('!= ip("::1") or "at"', 'at 10.1.1.1')).toBeUndefined();
  expect(run('| peer != ip("::1")', '')).toBeUndefined();
});

it.each(['| json', '| logfmt a', '| json a="b"', '| a=""', '| decolorize'])('is a line filter behind %s', (stage) => {
  expect([run(`${stage} != ip("::1")`, '::2'), run(`${stage} != ip("::1")`, '::1')].map(Boolean)).toEqual([
    true,
    false,
  ]);
});

it.each(['', '10.0.0', '10.0.0.0/33', '10.0.0.9-10.0.0.1', '10.0.0.1-::1', 'fe80::1%eth0', 'localhost'])(
  'refuses ip("%s")',
  (network) => {
    for (const stage of ['|=', '| peer ='])
      expect(String(refusalOf(`${stage} ip("${network}")`))).toMatch(/column \d+ of the query: ip\(\) cannot read/);
  },
);

it('refuses other operators and places', () => {
  for (const query of ['{a != ip("::1")}', '| drop a != ip("::1")', '| keep b, a != ip("::1")'])
    expect(String(refusalOf(query))).toContain('ip() belongs in a filter');
  expect(String(refusalOf('|~ ip("::1")'))).toContain('ip() follows |= or !=');
});

it("agrees with Node's list of networks", () => {
  const pairs = (family: 'ipv4' | 'ipv6', address: fc.Arbitrary<string>, bits: number) =>
    fc.tuple(fc.constant(family), address, address, fc.oneof(fc.nat(3), fc.nat(bits)));
  const cases = fc.oneof(pairs('ipv4', fc.ipV4(), 32), pairs('ipv6', fc.ipV6(), 128));
  const property = fc.property(cases, ([family, network, other, length]) => {
    const list = new BlockList();
    list.addSubnet(network, length, family);
    for (const address of [network, other])
      expect(run(`|= ip("${network}/${length}")`, `to ${address} now`) !== undefined).toBe(list.check(address, family));
  });
  fc.assert(property, { numRuns: rounds(150, 1500) });
});
