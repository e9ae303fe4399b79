// One implementation serves `import` and `require`, so both get the same classes.

export type * from "./index.js";
export {
  Batcher,
  BatchError,
  Client,
  fenceTable,
  flushMetrics,
  reportMetrics,
  TenureError,
} from "./index.js";
