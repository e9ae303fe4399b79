//! Each fencing token is larger than all earlier ones, whatever data the servers lose.

mod grow;
mod invalid;
