import type { Defect } from './defect.js';

const hourMs = 3_600_000;

export const clockDefects: readonly Defect[] = [
  {
    name: 'clock jumps',
    spoil: ({ node, random }) => {
      const byMs = random.pick([-9, 9]) * hourMs;
      node.clock.jumpWall(byMs);
      return () => node.clock.jumpWall(-byMs);
    },
  },
];
