//! What a program sets for all servers: logins, and certificates and keys from memory.

use super::*;
use crate::{Client, options::ClientBuilder};

fn login(
    text: &str,
    username: Option<&str>,
    password: Option<&str>,
) -> Result<Credentials, String> {
    let common = ServerSettings {
        username: username.map(Into::into),
        password: password.map(Into::into),
        ..Default::default()
    };
    let addresses = list(text, &common).map_err(|error| error.to_string())?;
    let Some(Address::Server(server)) = addresses.last() else { panic!("a server") };
    Ok(Credentials::clone(&server.credentials().unwrap()))
}

fn refusal(builder: &ClientBuilder) -> String {
    let error = builder.check().unwrap_err();
    let shown = format!("{error} {error:?} {builder:?}");
    assert!(!shown.contains("hunter2"), "{shown}");
    shown
}

#[test]
fn a_login_completes_each_address_and_is_not_decoded() {
    for (text, username, password, means) in [
        ("redis://a,redis://b", Some("u%41"), Some("p%41@"), ("u%41", "p%41@")),
        ("redis://u@a", None, Some("p"), ("u", "p")),
        ("redis://u:@a", None, Some("p"), ("u", "p")),
        ("redis://:p%41@a", Some("u"), None, ("u", "pA")),
        ("redis://u:p%41@a", Some("u"), Some("pA"), ("u", "pA")),
    ] {
        assert_eq!(
            login(text, username, password),
            Ok(Credentials::new(means.0, means.1)),
            "{text}"
        );
    }
}

#[test]
fn a_login_that_contradicts_the_address_is_refused() {
    let at = |address| Client::builder().address(address);
    let of_sentinels = |address| at(address).sentinel_credentials(Credentials::new("", "hunter2"));
    for (builder, error_text) in [
        (at("redis://:hunter2@a").password("hunter22"), "one password is in the address"),
        (at("redis://u:p@a").username("hunter2"), "one username is in the address"),
        (at("redis://a").username("hunter2"), "without a password"),
        (of_sentinels("redis://a"), "a login for sentinels is set"),
        (of_sentinels("redis-sentinel://a?master_name=m&sentinel_username=u"), "is set both"),
    ] {
        assert!(refusal(&builder).contains(error_text), "{}", refusal(&builder));
    }
}

#[test]
fn the_sentinels_login_is_not_that_of_the_servers() {
    let credentials = Credentials::new("u", "p");
    let common =
        ServerSettings { sentinel_credentials: Some(credentials.clone()), ..Default::default() };
    let addresses = list("redis-sentinel://a?master_name=m", &common).unwrap();
    let Address::Server(server) = &addresses[0] else { panic!("a server") };
    let Topology::Sentinel(sentinels) = &server.topology else { panic!("sentinels") };
    assert_eq!(*sentinels.login.as_ref().unwrap().current().unwrap(), credentials);
    assert!(server.login.is_none());
}

#[cfg(feature = "tls")]
#[test]
fn bad_tls_options_are_refused_and_not_shown() {
    let new = TlsOptions::new;
    for (address, options, error_text) in [
        ("redis://a", new().ca("hunter2"), "no address begins with `rediss://`"),
        ("redis://a", new().server_name("b"), "no address begins with `rediss://`"),
        ("rediss://a", new().ca("hunter2"), "the certificate in the TLS options has no"),
        ("rediss://a", new().ca("-----BEGIN hunter2"), "the certificate in the TLS options"),
        ("rediss://a?ca=/a", new().ca("hunter2"), "`ca` is set both"),
        ("rediss://a?key=/a", new().identity("hunter2", "hunter2"), "`key` is set both"),
        ("rediss://a?ca=/a", new().accept_any_certificate(), "contradict each other"),
        ("rediss://a", new().server_name("a b"), "`server_name` is neither"),
    ] {
        assert_eq!(format!("{options:?}"), "TlsOptions { .. }");
        let shown = refusal(&Client::builder().address(address).tls_options(options));
        assert!(shown.contains(error_text), "{shown}");
    }
    let default = new().additional_authorities("unusable");
    assert!(Client::builder().address("redis://a").tls_options(default).check().is_ok());
}
