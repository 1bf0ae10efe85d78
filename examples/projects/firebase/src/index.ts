export * from './orders';
export * from './ledger';
export * from './prices';
export * from './mail';
