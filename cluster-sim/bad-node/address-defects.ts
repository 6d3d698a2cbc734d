import { wrongAddressOf } from '../network/addresses.js';
import type { Defect } from './defect.js';

const downMs = 200;

export const addressDefects: readonly Defect[] = [
  {
    name: 'advertises the address of another node',
    required: ['calls to the address of another node'],
    spoil: ({ cluster, node, random }) => {
      const restartWith = (address: string | undefined): void => {
        if (node.memberProgram !== undefined) node.memberProgram.advertisedAddress = address;
        node.crash('process', downMs);
      };
      restartWith(wrongAddressOf(random.pick(cluster.nodes.filter((other) => other !== node)).id));
      return () => restartWith(undefined);
    },
  },
];
