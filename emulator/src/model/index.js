// Only the sources load this file. The build has the library's compiled config model in its place (tsconfig.model.json).
export * from '../../../shared/src/config/index.ts';
