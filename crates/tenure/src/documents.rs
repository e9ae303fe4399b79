//! Compiles the Rust snippets of the README and `docs/` as doc tests.

macro_rules! compile {
    ($($(#[$condition:meta])* $name:ident: $path:literal,)*) => {
        $($(#[$condition])* #[doc = include_str!(concat!("../../../", $path))] mod $name {})*
    };
}

compile! {
    readme_of_package: "crates/tenure/README.md",
    addresses: "docs/addresses.md",
    addresses_in_chinese: "docs/zh-CN/addresses.md",
    flash_sales: "docs/flash-sales.md",
    flash_sales_in_chinese: "docs/zh-CN/flash-sales.md",
    #[cfg(feature = "redis-1-tokio")]
    guarded_writes: "docs/guarded-writes.md",
    #[cfg(feature = "redis-1-tokio")]
    guarded_writes_in_chinese: "docs/zh-CN/guarded-writes.md",
    #[cfg(feature = "cron")]
    jobs: "docs/jobs.md",
    #[cfg(feature = "cron")]
    jobs_in_chinese: "docs/zh-CN/jobs.md",
    keys: "docs/keys.md",
    keys_in_chinese: "docs/zh-CN/keys.md",
    leader: "docs/leader.md",
    leader_in_chinese: "docs/zh-CN/leader.md",
    #[cfg(feature = "redis-1-tokio")]
    rust: "docs/rust.md",
    #[cfg(feature = "redis-1-tokio")]
    rust_in_chinese: "docs/zh-CN/rust.md",
    rust_reference: "docs/rust-reference.md",
    rust_reference_in_chinese: "docs/zh-CN/rust-reference.md",
    shares: "docs/shares.md",
    shares_in_chinese: "docs/zh-CN/shares.md",
}
