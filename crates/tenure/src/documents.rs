//! Compiles the Rust snippets of README and `docs/` as doc tests.

macro_rules! compile {
    ($($name:ident: $path:literal,)*) => {
        $(#[doc = include_str!(concat!("../../../", $path))] mod $name {})*
    };
}

compile! {
    readme: "README.md",
    readme_in_chinese: "README.zh-CN.md",
    readme_of_package: "crates/tenure/README.md",
    doctor: "docs/doctor.md",
    doctor_in_chinese: "docs/zh-CN/doctor.md",
    errors: "docs/errors.md",
    errors_in_chinese: "docs/zh-CN/errors.md",
    fencing: "docs/fencing.md",
    fencing_in_chinese: "docs/zh-CN/fencing.md",
    from_node: "docs/from-node.md",
    from_node_in_chinese: "docs/zh-CN/from-node.md",
    from_python: "docs/from-python.md",
    from_python_in_chinese: "docs/zh-CN/from-python.md",
    leader: "docs/leader.md",
    leader_in_chinese: "docs/zh-CN/leader.md",
    operating: "docs/operating.md",
    operating_in_chinese: "docs/zh-CN/operating.md",
    jobs: "docs/jobs.md",
    jobs_in_chinese: "docs/zh-CN/jobs.md",
    prefixes: "docs/prefixes.md",
    prefixes_in_chinese: "docs/zh-CN/prefixes.md",
    reentry: "docs/reentry.md",
    reentry_in_chinese: "docs/zh-CN/reentry.md",
    rw_lock: "docs/rw-lock.md",
    rw_lock_in_chinese: "docs/zh-CN/rw-lock.md",
    semaphore: "docs/semaphore.md",
    semaphore_in_chinese: "docs/zh-CN/semaphore.md",
    settings: "docs/settings.md",
    settings_in_chinese: "docs/zh-CN/settings.md",
    several_keys: "docs/several-keys.md",
    several_keys_in_chinese: "docs/zh-CN/several-keys.md",
    waiting: "docs/waiting.md",
    waiting_in_chinese: "docs/zh-CN/waiting.md",
}
