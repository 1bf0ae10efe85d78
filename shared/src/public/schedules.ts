export * from '../schedules/index.ts';
