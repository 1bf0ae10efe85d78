import { defineConfig } from 'vitest/config';

export default defineConfig({
  test: {
    setupFiles: ['test/project.ts'],
    restoreMocks: true,
    silent: 'passed-only',
    testTimeout: 60_000,
    hookTimeout: 60_000,
  },
});
