//! Checks the last release's signatures, and the programs of its manual, against today's packages.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::command::{CommandFailure, root, run, run_quietly};
use crate::installed::{NODE_APPLICATION, PYTHON_ENVIRONMENT};
use crate::invocation::Invocation;
use crate::{go, node, python, system};

pub(crate) fn rust(_: Invocation<'_>) -> Result<(), CommandFailure> {
    run(&mut system::command(&["releases", "programs"]))
}

/// Checks the types of the tutorial's program, and runs the release's own tests of the rest of its
/// manual. The arguments are for pytest.
pub(crate) fn python(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    const TESTS: [&str; 11] = [
        "test_apscheduler.py",
        "test_documents.py",
        "test_documents_jobs.py",
        "test_documents_kinds.py",
        "test_examples.py",
        "test_fakeredis.py",
        "test_flash_sale_shop.py",
        "test_metrics.py::test_opentelemetry_gets_counters_and_histograms_with_their_buckets",
        "test_metrics.py::test_prometheus_sums_the_workers_of_gunicorn",
        "test_recipes.py",
        "test_tracing.py",
    ];
    let source = released_source()?;
    let tool = |name| python::tool(&root().join(PYTHON_ENVIRONMENT), name);
    // The tutorial's own test compares messages, whose wording may change.
    let shop = source.join("docs/examples/shop.py");
    // `python:lint` may be writing to the usual cache, which has a module of the same name.
    let types = run(tool("mypy").args(["--cache-dir", "target/compat/mypy"]).arg(shop));

    let directory = source.join("bindings/python/tests");
    let mut pytest = tool("python");
    pytest.args(["-m", "pytest", "--durations=10"]).args(TESTS.map(|name| directory.join(name)));
    let tests = system::run_with_servers(&["--twemproxy"], pytest.args(invocation.args));
    types.and(tests)
}

/// Compiles the signatures, the snippets of the manual, the examples of the API docs, the shop, and
/// the release's tests that contain its recipes.
pub(crate) fn go(_: Invocation<'_>) -> Result<(), CommandFailure> {
    // The recipes contain the snippet of the page on jobs.
    const PAGES: [&str; 3] = ["go.md", "leader.md", "shares.md"];
    let source = released_source()?;
    let module = go::snippets::write_module(&source, &PAGES, "target/compat/go")?;
    for (directory, package) in [(go::USER, "recipes"), ("examples/shop", "shop")] {
        copy(&source.join(directory), &module.join(package))?;
        for file in ["go.mod", "go.sum"] {
            let path = module.join(package).join(file);
            fs::remove_file(&path).map_err(|error| CommandFailure::at(&path, &error))?;
        }
    }
    let packages = [
        ("client", source.join("go"), "example"),
        ("login", source.join("go"), "client_cloud_login_test.go"),
        ("gocron", source.join("go/gocron"), "example"),
        ("signatures", root().join(SIGNATURES), "api.go"),
    ];
    for (name, directory, beginning) in packages {
        let package = module.join(name);
        fs::create_dir(&package).map_err(|error| CommandFailure::at(&package, &error))?;
        let files =
            fs::read_dir(&directory).map_err(|error| CommandFailure::at(&directory, &error))?;
        for file in files.flatten() {
            if file.file_name().to_string_lossy().starts_with(beginning) {
                copy(&file.path(), &package)?;
            }
        }
    }
    run(go::tool("go", &module).args(["vet", "./..."]))
}

/// Checks the types of the signatures, and runs the release's own tests of its manual. The
/// arguments are for `node --test`.
pub(crate) fn node(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    const OF_MANUAL: [&str; 4] = ["documents", "recipes", "schedulers", "tracing"];
    // In these files, only the tests that are named after an example belong to the manual.
    const WITH_EXAMPLES: [&str; 3] = ["election", "guarded-sql", "metrics"];
    let package = released_source()?.join(node::PACKAGE);
    // Node.js looks for packages only above the importing file.
    for (directory, todays) in [("", node::PACKAGE), ("test", NODE_APPLICATION)] {
        let link = package.join(directory).join("node_modules");
        drop(fs::remove_file(&link));
        symlink(root().join(todays).join("node_modules"), &link)
            .map_err(|error| CommandFailure::at(&link, &error))?;
    }
    let signatures = package.join("test/api.mts");
    copy(&root().join(SIGNATURES).join("api.mts"), &signatures)?;
    let mut tsc = node::tool("tsc");
    tsc.args(["--ignoreConfig", "--strict", "--noEmit", "--skipLibCheck", "--module", "nodenext"]);
    tsc.args(["--target", "es2025", "--lib", "es2025,esnext.disposable", "--types", "node"]);
    let types = run(tsc.arg(signatures).current_dir(package.join("test")));

    let test = |files: &[&str], filter: Option<&str>| {
        let mut arguments = invocation.args.to_vec();
        arguments.extend(filter.map(|name| format!("--test-name-pattern={name}")));
        arguments.extend(files.iter().map(|name| format!("test/{name}.test.mjs")));
        node::test_in(&package, Invocation { args: &arguments, ..invocation })
    };
    let manual = test(&OF_MANUAL, None);
    let examples = test(&WITH_EXAMPLES, Some("the example"));
    types.and(manual).and(examples)
}

/// The directory with the files of the last release.
fn released_source() -> Result<PathBuf, CommandFailure> {
    Ok(run_quietly(&mut system::command(&["releases", "source"]))?.trim_end().into())
}

fn copy(from: &Path, to: &Path) -> Result<(), CommandFailure> {
    run(Command::new("cp").arg("-R").arg(from).arg(to))
}

const SIGNATURES: &str = "testing/system/signatures";
