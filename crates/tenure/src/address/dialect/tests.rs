//! Addresses as other clients write them. Nothing is sent.

use crate::address::{
    ServerSettings, absolute,
    tests::{list, shown},
};

/// The address in our form.
fn translated(text: &str) -> String {
    absolute(text, &ServerSettings::default())
}

#[track_caller]
fn assert_refused(text: &str, error_text: &str) {
    let error = list(text).unwrap_err();
    assert!(error.to_string().contains(error_text), "{text}: {error}");
    assert!(!format!("{error} {error:?}").contains("hunter"), "{error}");
}

#[test]
fn other_schemes_and_places_are_accepted() {
    for (text, means) in [
        ("REDIS://u:Pw@h", "h:6379 Some(\"u\") Some(\"Pw\")"),
        ("redis://h/2/", "h:6379/2 None None"),
        ("unix:///run/r.sock?db=1", "/run/r.sock/1 None None"),
        ("redis+socket:///run/r.sock?virtual_host=1", "/run/r.sock/1 None None"),
        ("redis:6380", "redis:6380 None None"),
        ("[::1]:7000", "[::1]:7000 None None"),
        ("Memory://Shop", "memory Shop"),
    ] {
        assert_eq!(shown(text), means, "{text}");
    }
}

#[test]
fn a_word_is_not_taken_for_a_host() {
    for text in ["locl", "local", "localhost", "local:1", "rediss:6380", "redis:/h:1", "h:", "6379"]
    {
        assert_refused(text, "is not `host:port`");
    }
    assert_refused("u:hunter@h:1", "is not `host:port`");
    assert_refused("a:1,b:1,c:1", "`redis://h1,redis://h2,redis://h3` for a quorum");
    assert_refused("a:1,redis://b", "number 1 of 2: each address in a list needs its scheme");
}

#[test]
fn a_login_may_be_among_the_settings() {
    for (text, means) in [
        ("redis://h?password=p%40+w", "h:6379 None Some(\"p@+w\")"),
        ("redis://u@h?password=p", "h:6379 Some(\"u\") Some(\"p\")"),
        ("redis://u:p@h?username=u&password=%70", "h:6379 Some(\"u\") Some(\"p\")"),
        ("unix:///r.sock?user=u&pass=p", "/r.sock Some(\"u\") Some(\"p\")"),
    ] {
        assert_eq!(shown(text), means, "{text}");
    }
    assert_refused("redis://:hunter@h?password=hunters", "another one in `password`");
    assert_refused("redis://a:hunter@h?username=b", "another one in `username`");
    assert_refused("redis://h?username=a&username_file=/none", "another one in `username_file`");
    let common = ServerSettings { password_file: Some("other".into()), ..Default::default() };
    assert_eq!(absolute("redis://h?pass=p", &common), "redis://h?password=p");
}

#[test]
fn settings_of_tls_get_our_names() {
    let here = translated("rediss://h?ca=a&cert=b&key=c");
    assert_eq!(translated("redis://h?ssl=True&ssl_ca_certs=a&ssl_certfile=b&ssl_keyfile=c"), here);
    for (text, ours) in [
        ("valkey-cluster://a,b?tls=1", "valkeys-cluster://a,b"),
        ("redis://h?ssl=false", "redis://h"),
        ("rediss://h?ssl_cert_reqs=required&ssl_check_hostname=true", "rediss://h"),
        ("rediss://h?skip_verify=false", "rediss://h"),
        ("rediss://h?ssl_cert_reqs=CERT_NONE", "rediss://h?insecure=accept_any_certificate"),
        (
            "rediss://h?ssl_check_hostname=false&ssl_cert_reqs=none",
            "rediss://h?insecure=accept_any_certificate",
        ),
        ("rediss://h?skip_verify=true", "rediss://h?insecure=accept_any_certificate"),
        ("rediss://h/?db=1#insecure", "rediss://h/?db=1&insecure=accept_any_certificate"),
        // Here the `#` is a part of a name.
        ("redis+unix:///r#insecure", "redis+unix:///r#insecure"),
        (
            "rediss-sentinel://s?master_name=m#insecure",
            "rediss-sentinel://s?master_name=m#insecure",
        ),
    ] {
        assert_eq!(translated(text), ours, "{text}");
    }
}

#[test]
fn settings_of_pools_and_timeouts_have_no_effect() {
    let text = "redis://h?protocol=3&family=0&dial_timeout=3s&db=1&socket_timeout=5&pool_size=9\
                &connectTimeout=1";
    assert_eq!(translated(text), "redis://h?db=1");
    assert!(list(text).unwrap()[0].warnings().is_empty());
}

#[test]
fn what_would_weaken_or_change_the_lock_is_never_ignored() {
    for (text, error_text) in [
        ("redis://h?keyPrefix=app:", "`key_prefix` would change the key"),
        ("redis://h?read_only=true", "`read_only`"),
        ("redis://h?ttl=5", "`ttl`"),
        ("redis://a?addr=b:1", "the form for a cluster"),
        ("redis://h/1?database=2", "another one in `db`"),
        ("rediss://h?ssl=false", "turns it off"),
        ("redis://h?ssl=true&tls=false", "is given twice"),
        ("redis://h?ssl=hunter", "`ssl` must be `true` or `false`"),
        ("unix:///r.sock?ssl=true", "a Unix socket has no TLS"),
        ("redis://h?ssl_cert_reqs=required", "`ssl_cert_reqs` is a setting of TLS"),
        ("redis://h?ssl_ca_certs=/none", "is a setting of TLS"),
        ("redis://h/#insecure", "`#insecure` is a setting of TLS"),
        ("rediss://h?ssl_cert_reqs=hunter", "`ssl_cert_reqs` must be"),
        ("rediss://h?ssl_cert_reqs=required#insecure", "contradict each other"),
        ("rediss://h?skip_verify=0&insecure=accept_any_certificate", "contradict each other"),
        ("rediss://h?ssl_check_hostname=false", "`server_name=NAME`"),
        ("redis://h/0#hunter", "the only fragment is `#insecure`"),
    ] {
        assert_refused(text, error_text);
    }
}

#[test]
fn an_unknown_setting_is_named_unless_it_may_be_a_part_of_a_password() {
    assert_refused("redis://u:hunter@h:1/2?durabel=yes", "an unknown setting `durabel`");
    assert_refused("unix:///r.sock?pasword=hunter", "an unknown setting `pasword`");
    for text in [
        "redis://u:p?hunter=1",
        "redis://:12?hunter=1",
        "redis://u:12?hunter",
        "redis://u:12?hunter==",
        "redis://u:12/x?hunter=1",
        "redis://h?password=p&hunter=1",
        "redis://h?pass=p&protocol=3&hunter=1",
    ] {
        assert_refused(text, "an unknown setting after the `?`");
    }
    for text in ["redis://hunter:12?timeout=1@h", "redis://h?password=hunter@1"] {
        assert_refused(text, "an `@` after the `?`");
    }
}

#[test]
fn quotes_are_removed() {
    for text in [
        "\"redis://a,redis://b\"",
        "'redis://a', 'redis://b'",
        "redis://a,\"redis://b\"",
        "\" redis://a redis://b \"\r\n",
    ] {
        assert_eq!(translated(text), "redis://a,redis://b", "{text}");
        assert_eq!(list(text).unwrap().len(), 2, "{text}");
    }
    assert_eq!(translated("redis://:'p'@h?master_name='m'"), "redis://:'p'@h?master_name='m'");
    assert_refused("\"redis://:hunter@h", "remove the quotes");
}

#[test]
fn an_error_shows_the_form_to_write() {
    assert_refused("redis://hunter@h", "`:password@`");
    for text in [
        "h:6380,password=hunter=,ssl=True,abortConnect=False",
        "h:6380,ssl=True,password=hunter:1",
        "redis://h:6380,password=hunter",
    ] {
        assert_refused(text, "`rediss://:password@host:port`");
    }
}
