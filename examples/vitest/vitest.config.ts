import { defineConfig } from "vitest/config";

export default defineConfig({
  // A cluster needs a few seconds to start on a busy machine.
  test: { maxWorkers: 4, testTimeout: 120_000 },
});
