/** Commands load YAML late through this module, because in a bundle `import('yaml')` has no named exports. */
export { stringify } from 'yaml';
