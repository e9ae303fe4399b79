// Uses each public item that the release 01336f27 introduced, one a line.
// Written by `cargo xtask compat freeze 01336f27`; do not edit.

/* WorkError::guard_error */ const _: () = { fn f(x0: &tenure::WorkError) { let _: std::option::Option<&tenure::error::GuardError> = tenure::WorkError::guard_error(x0); } };
