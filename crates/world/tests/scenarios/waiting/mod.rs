//! The queue, and callers that wait.
