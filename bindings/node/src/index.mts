// One implementation serves `import` and `require`, so both get the same classes.

export type * from "./index.js";
export {
  Batcher,
  BatchError,
  Client,
  Election,
  fenceTable,
  flushMetrics,
  Job,
  readerOf,
  reportMetrics,
  ScheduledJob,
  TenureError,
} from "./index.js";
