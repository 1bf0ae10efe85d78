/** Desk, the operator console. The local stack serves `localDesk` at its control address. */
export { localDesk } from './local/app.ts';
