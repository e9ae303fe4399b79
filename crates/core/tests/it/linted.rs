//! Managed services that check scripts accept all of ours.

use tenure_core::script;
use tenure_testkit::lint;

#[test]
fn every_script_passes_the_checks_of_managed_services() {
    // No batch is sent to such a service.
    for script in script::ALL.iter().filter(|script| !script.name.ends_with("_batch")) {
        assert_eq!(lint(script.text, 1), Ok(()), "{}", script.name);
    }
}
