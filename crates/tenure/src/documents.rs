//! Compiles the Rust snippets of README and `docs/` as doc tests.

macro_rules! compile {
    ($($name:ident: $path:literal,)*) => {
        $(#[doc = include_str!(concat!("../../../", $path))] mod $name {})*
    };
}

compile! {
    readme: "README.md",
    readme_in_chinese: "README.zh-CN.md",
    errors: "docs/errors.md",
    errors_in_chinese: "docs/errors.zh-CN.md",
    fencing: "docs/fencing.md",
    fencing_in_chinese: "docs/fencing.zh-CN.md",
    from_node: "docs/from-node.md",
    from_node_in_chinese: "docs/from-node.zh-CN.md",
    from_python: "docs/from-python.md",
    from_python_in_chinese: "docs/from-python.zh-CN.md",
    leader: "docs/leader.md",
    leader_in_chinese: "docs/leader.zh-CN.md",
    operating: "docs/operating.md",
    operating_in_chinese: "docs/operating.zh-CN.md",
    periods: "docs/periods.md",
    periods_in_chinese: "docs/periods.zh-CN.md",
    prefixes: "docs/prefixes.md",
    prefixes_in_chinese: "docs/prefixes.zh-CN.md",
    reentry: "docs/reentry.md",
    reentry_in_chinese: "docs/reentry.zh-CN.md",
    rw_lock: "docs/rw-lock.md",
    rw_lock_in_chinese: "docs/rw-lock.zh-CN.md",
    semaphore: "docs/semaphore.md",
    semaphore_in_chinese: "docs/semaphore.zh-CN.md",
    settings: "docs/settings.md",
    settings_in_chinese: "docs/settings.zh-CN.md",
    several_keys: "docs/several-keys.md",
    several_keys_in_chinese: "docs/several-keys.zh-CN.md",
    waiting: "docs/waiting.md",
    waiting_in_chinese: "docs/waiting.zh-CN.md",
}
