//! Sets, shares, elections, owners and jobs.
