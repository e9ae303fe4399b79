//! The options of locks, by name.

use tenure::{
    LockOptions,
    options::{OtherLibraries, Renewal},
};

use crate::{failure::Failure, terms::Terms};

/// The value of an option. The host has checked that it has the right type.
#[derive(Debug)]
pub enum Setting {
    /// A duration, in the host language's unit of time.
    Time(f64),
    Flag(bool),
    Text(String),
}

/// Sets the option that the host calls `name`.
pub fn with_option(
    options: LockOptions,
    terms: &Terms,
    name: &str,
    value: Setting,
) -> Result<LockOptions, Failure> {
    use Setting::{Flag, Text, Time};

    let time = |amount| terms.duration(name, amount);
    Ok(match (terms.option(name), value) {
        ("ttl", Time(amount)) => options.ttl(time(amount)?),
        ("wait", Time(amount)) => options.wait(terms.wait(amount)?),
        ("max_hold", Time(amount)) => options.max_hold(time(amount)?),
        ("min_hold", Time(amount)) => options.min_hold(time(amount)?),
        ("min_validity", Time(amount)) => options.min_validity(time(amount)?),
        ("node_limit", Time(amount)) => options.node_limit(time(amount)?),
        ("max_ttl", Time(amount)) => options.max_ttl(time(amount)?),
        ("fence_retention", Time(amount)) => options.fence_retention(time(amount)?),
        ("renew", Flag(true)) => options.renewal(Renewal::Background),
        ("renew", Flag(false)) => options.renewal(Renewal::Manual),
        ("other_libraries", Flag(true)) => options.other_libraries(OtherLibraries::Present),
        ("other_libraries", Flag(false)) => options.other_libraries(OtherLibraries::Absent),
        ("repair", Flag(is_on)) => options.repair(is_on),
        ("overwrite_data", Flag(is_on)) => options.overwrite_data(is_on),
        ("class", Text(class)) => options.class(&class),
        ("label", Text(label)) => options.label(label),
        _ => return Err(Failure::invalid(name, "there is no such option")),
    })
}
