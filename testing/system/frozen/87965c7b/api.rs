// Uses each public item that the release 87965c7b introduced, one a line.
// Written by `cargo xtask compat freeze 87965c7b`; do not edit.

/* Batcher */ const _: () = { fn f<K, V, R>(x: tenure::Batcher<K, V, R>) { if let tenure::Batcher { .. } = x {} } };
/* Batcher: Clone */ const _: () = { fn g<K, V, R>() where tenure::Batcher<K, V, R>: std::clone::Clone {} fn f<K, V, R>() { g::<K, V, R>(); } };
/* Batcher: Debug */ const _: () = { fn g<K, V, R>() where tenure::Batcher<K, V, R>: std::fmt::Debug {} fn f<K, V, R>() { g::<K, V, R>(); } };
/* Batcher: Send */ const _: () = { fn g<K, V, R>() where tenure::Batcher<K, V, R>: std::marker::Send {} fn f<K, V, R>() where K: std::marker::Send, V: std::marker::Send, R: std::marker::Send { g::<K, V, R>(); } };
/* Batcher: Sync */ const _: () = { fn g<K, V, R>() where tenure::Batcher<K, V, R>: std::marker::Sync {} fn f<K, V, R>() where K: std::marker::Send, V: std::marker::Send, R: std::marker::Send { g::<K, V, R>(); } };
/* Batcher: Unpin */ const _: () = { fn g<K, V, R>() where tenure::Batcher<K, V, R>: std::marker::Unpin {} fn f<K, V, R>() { g::<K, V, R>(); } };
/* Batcher::pair */ const _: () = { fn f<K, V, R, W, S>(x0: impl std::ops::Fn(&K) -> tenure::Lock, x1: impl std::ops::Fn(tenure::Lease, K, std::vec::Vec<(std::string::String,V,)>) -> W, x2: std::time::Duration, x3: impl std::convert::Into<std::option::Option<usize>>, x4: impl std::ops::Fn(std::time::Duration) -> S + std::marker::Send + std::marker::Sync + 'static) where K: std::clone::Clone + std::cmp::Eq + std::hash::Hash, W: std::future::Future<Output = std::result::Result<std::collections::HashMap<std::string::String, R>, std::boxed::Box<(dyn std::error::Error + std::marker::Send + std::marker::Sync)>>>, S: std::future::Future + std::marker::Send + 'static { fn g<'r, K, V, R>(_: std::result::Result<(tenure::Batcher<K, V, R>,impl std::future::Future<Output = ()>,), tenure::ConfigError>) {} g::<K, V, R>(tenure::Batcher::pair(x0, x1, x2, x3, x4)); } };
/* Batcher::submit */ const _: () = { async fn f<K, V, R>(x0: &tenure::Batcher<K, V, R>, x1: K, x2: &str, x3: V) where K: std::clone::Clone + std::cmp::Eq + std::hash::Hash { let _: std::result::Result<R, tenure::error::BatchError> = tenure::Batcher::submit(x0, x1, x2, x3).await; } };
/* data::BlockingData::read_all */ const _: () = { fn f<T>(x0: &tenure::data::BlockingData, x1: impl std::iter::IntoIterator<Item = tenure::data::Command>) where T: tenure::data::FromReply { let _: std::result::Result<T, tenure::error::GuardError> = tenure::data::BlockingData::read_all(x0, x1); } };
/* data::Data::read_all */ const _: () = { fn f<T>(x0: &tenure::data::Data, x1: impl std::iter::IntoIterator<Item = tenure::data::Command>) where T: tenure::data::FromReply { fn g<'r, T>(_: impl std::future::Future<Output = std::result::Result<T, tenure::error::GuardError>> + std::marker::Send) {} g::<T>(tenure::data::Data::read_all(x0, x1)); } };
/* error::BatchError: Clone */ const _: () = { fn g() where tenure::error::BatchError: std::clone::Clone {} fn f() { g(); } };
/* error::BatchError: Debug */ const _: () = { fn g() where tenure::error::BatchError: std::fmt::Debug {} fn f() { g(); } };
/* error::BatchError: Display */ const _: () = { fn g() where tenure::error::BatchError: std::fmt::Display {} fn f() { g(); } };
/* error::BatchError: Error */ const _: () = { fn g() where tenure::error::BatchError: std::error::Error {} fn f() { g(); } };
/* error::BatchError: Send */ const _: () = { fn g() where tenure::error::BatchError: std::marker::Send {} fn f() { g(); } };
/* error::BatchError: Sync */ const _: () = { fn g() where tenure::error::BatchError: std::marker::Sync {} fn f() { g(); } };
/* error::BatchError: Unpin */ const _: () = { fn g() where tenure::error::BatchError: std::marker::Unpin {} fn f() { g(); } };
/* error::BatchError::Acquire */ const _: () = { fn f(x: tenure::error::BatchError) { if let tenure::error::BatchError::Acquire { .. } = x {} } };
/* error::BatchError::Acquire can be built */ const _: () = { fn f(x0: std::sync::Arc<tenure::AcquireError>) -> tenure::error::BatchError { tenure::error::BatchError::Acquire(x0) } };
/* error::BatchError::Acquire::0 */ const _: () = { fn f(x: tenure::error::BatchError) { if let tenure::error::BatchError::Acquire { 0: ref y, .. } = x { let _: &std::sync::Arc<tenure::AcquireError> = y; } } };
/* error::BatchError::Config */ const _: () = { fn f(x: tenure::error::BatchError) { if let tenure::error::BatchError::Config { .. } = x {} } };
/* error::BatchError::Config can be built */ const _: () = { fn f(x0: tenure::ConfigError) -> tenure::error::BatchError { tenure::error::BatchError::Config(x0) } };
/* error::BatchError::Config::0 */ const _: () = { fn f(x: tenure::error::BatchError) { if let tenure::error::BatchError::Config { 0: ref y, .. } = x { let _: &tenure::ConfigError = y; } } };
/* error::BatchError::NoResult */ const _: () = { fn f(x: tenure::error::BatchError) { if let tenure::error::BatchError::NoResult = x {} } };
/* error::BatchError::NoResult can be built */ const _: () = { fn f() -> tenure::error::BatchError { tenure::error::BatchError::NoResult } };
/* error::BatchError::NoWorker */ const _: () = { fn f(x: tenure::error::BatchError) { if let tenure::error::BatchError::NoWorker = x {} } };
/* error::BatchError::NoWorker can be built */ const _: () = { fn f() -> tenure::error::BatchError { tenure::error::BatchError::NoWorker } };
/* error::BatchError::Repeated */ const _: () = { fn f(x: tenure::error::BatchError) { if let tenure::error::BatchError::Repeated = x {} } };
/* error::BatchError::Repeated can be built */ const _: () = { fn f() -> tenure::error::BatchError { tenure::error::BatchError::Repeated } };
/* error::BatchError::Work */ const _: () = { fn f(x: tenure::error::BatchError) { if let tenure::error::BatchError::Work { .. } = x {} } };
/* error::BatchError::Work can be built */ const _: () = { fn f(x0: std::sync::Arc<tenure::WorkError>) -> tenure::error::BatchError { tenure::error::BatchError::Work(x0) } };
/* error::BatchError::Work::0 */ const _: () = { fn f(x: tenure::error::BatchError) { if let tenure::error::BatchError::Work { 0: ref y, .. } = x { let _: &std::sync::Arc<tenure::WorkError> = y; } } };
/* error::BatchError::kind */ const _: () = { fn f(x0: &tenure::error::BatchError) { let _: std::option::Option<tenure::error::ErrorKind> = tenure::error::BatchError::kind(x0); } };
