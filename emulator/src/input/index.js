// Only the sources load this file. The build has the library's compiled reader in its place (tsconfig.input.json).
export * from '../../../shared/src/input/index.ts';
