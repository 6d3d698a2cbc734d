import { expect, onTestFinished, test } from 'vitest';
import { startTestNode } from '../support/test-node.js';

test('a node with many partitions starts without a warning of Node.js, which would be plain text in a JSON log', async () => {
  const warnings: string[] = [];
  const onWarning = ({ name }: Error): void => void warnings.push(name);
  process.on('warning', onWarning);
  onTestFinished(() => void process.off('warning', onWarning));
  await (await startTestNode({ flags: ['--partitions=32'] })).stop();
  expect(warnings).not.toContain('MaxListenersExceededWarning');
});
