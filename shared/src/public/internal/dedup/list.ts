export { dedupList } from '../../../dedup/dedup-list.ts';
