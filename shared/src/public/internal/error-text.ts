export * from '../../core/error-text.ts';
