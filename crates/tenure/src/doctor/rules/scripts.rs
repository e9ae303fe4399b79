//! The rule that checks whether a server runs scripts atomically, as Redis does.

use crate::doctor::{
    Finding,
    facts::{Atomicity, Readings},
};

pub(super) fn atomicity(readings: &Readings) -> Option<Finding> {
    let Atomicity { product, is_atomic } = readings.atomicity.as_ref()?;
    let options = product.atomic_options();
    let finding = match is_atomic {
        Ok(true) => return None,
        Ok(false) => Finding::critical(
            "atomic_scripts",
            "it runs other clients' commands in the middle of a script, so a lock may get a second \
             holder and fencing tokens may repeat",
            format!("restart {} {options}", product.name()),
        ),
        Err(reason) => Finding::unknown(
            "atomic_scripts",
            "whether it runs scripts atomically",
            reason,
            &format!(
                "check yourself that {} was started {options}; otherwise a lock may get a second \
                 holder",
                product.name()
            ),
        ),
    };
    Some(finding.text("product", product.name()))
}
