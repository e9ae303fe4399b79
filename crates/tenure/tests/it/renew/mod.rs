//! Renewals and extensions let time pass, so `tenure-world` tests them.
