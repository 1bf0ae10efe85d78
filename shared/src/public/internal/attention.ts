export * from '../../desk/menu-counts.ts';
