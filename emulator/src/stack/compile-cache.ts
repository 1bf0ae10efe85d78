/** Enables Node's compile cache when loaded with `node --import`, which speeds up later starts. */
import { enableCompileCache } from 'node:module';

enableCompileCache();
