export * from '../../delay/move-recurrence.ts';
