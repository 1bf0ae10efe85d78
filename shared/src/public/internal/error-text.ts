export { describeError } from '../../core/error-text.ts';
