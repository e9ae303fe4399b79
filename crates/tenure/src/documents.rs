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
    keys: "docs/keys.md",
    keys_in_chinese: "docs/zh-CN/keys.md",
    leader: "docs/leader.md",
    leader_in_chinese: "docs/zh-CN/leader.md",
    migrating: "docs/migrating.md",
    migrating_in_chinese: "docs/zh-CN/migrating.md",
    operating: "docs/operating.md",
    operating_in_chinese: "docs/zh-CN/operating.md",
    jobs: "docs/jobs.md",
    jobs_in_chinese: "docs/zh-CN/jobs.md",
    settings: "docs/settings.md",
    settings_in_chinese: "docs/zh-CN/settings.md",
    shares: "docs/shares.md",
    shares_in_chinese: "docs/zh-CN/shares.md",
    waiting: "docs/waiting.md",
    waiting_in_chinese: "docs/zh-CN/waiting.md",
}
