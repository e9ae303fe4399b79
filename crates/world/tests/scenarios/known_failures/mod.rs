//! Faults of the client that are not fixed yet.
//!
//! Each scenario asserts the right behaviour, and must fail with the words in its attribute. So a
//! fix turns it red: remove the attribute then, and move the scenario to its subject.
