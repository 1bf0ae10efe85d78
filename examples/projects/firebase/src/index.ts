export * from './orders';
export * from './ledger';
