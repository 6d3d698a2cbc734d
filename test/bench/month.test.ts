import { expect, test } from 'vitest';
import { Company, dayMs, monthDays } from '../../bench/month/company.js';

const plan = { bytes: 2e6, seed: 1, endMs: 100 * dayMs };
const pieces = [{ service: 'Store', bytes: Buffer.from('INFO sealed\r\n{"msg":"left out"}\n') }];

test('the lines fill the month and have the subjects, and a seed gives them again', () => {
  const company = new Company(plan, pieces);
  const bodies = [...company.pushes()];
  const text = bodies.join('');
  const days = [...text.matchAll(/\["(\d+)","/g)].map(([, nanos]) => Math.floor(Number(nanos) / 1e6 / dayMs));
  expect(days).toHaveLength(company.lines);
  expect([...new Set(days)]).toEqual(Array.from({ length: monthDays }, (_, day) => 70 + day));
  expect(Object.values(company.subjects).filter((value) => value === '' || !text.includes(value))).toEqual([]);
  expect(['"INFO sealed"', 'left out'].map((line) => text.includes(line))).toEqual([true, false]);
  expect([...new Company(plan, pieces).pushes()]).toEqual(bodies);
});
