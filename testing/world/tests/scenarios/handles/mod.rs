//! Sets, shares, elections, owners, jobs and batchers.

mod batcher;
mod call_order;
mod downgrades;
mod dropped;
mod elections;
mod job_results;
mod job_ticks;
mod jobs;
mod loop_plans;
mod missed_runs;
mod next_run;
mod options;
mod owners;
mod scheduled_runs;
mod sets;
mod uncollected_grants;
mod unreceived_runs;
