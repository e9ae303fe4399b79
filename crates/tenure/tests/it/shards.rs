//! One address that leads to several servers, or to one that checks slots.
