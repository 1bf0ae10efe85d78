export { attributeCheck } from '../../attributes/check.ts';
export type { Remedies } from '../../attributes/ignored-requests.ts';
