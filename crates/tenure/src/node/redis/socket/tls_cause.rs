//! Causes of TLS failures that need a more specific message than that of their error kind.

/// A more specific cause of a TLS failure than its error kind. It is used where the kind's usual
/// advice would not help, or would recommend a setting that the user already has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TlsCause {
    /// The CA file in the address lacks the authority that signed the server's certificate.
    NotInFile,
    /// The program's TLS configuration lacks the authority that signed the server's certificate.
    NotInProgram,
    Version1,
    NotForServers,
    /// An algorithm, a key or an extension of the certificate is not accepted.
    Unfit,
    /// The certificate names no host in `subjectAltName`; a common name does not count.
    NoName,
    /// The address sets `server_name`, and the server has a different name.
    OtherName,
    /// The server does not recognize the host name that the client sent in the TLS handshake (SNI).
    UnknownName,
    /// The program's configuration lacks a client certificate.
    NoneInProgram,
    /// The handshake failed, possibly because the address gives no client certificate.
    MaybeNone,
    /// The handshake failed, possibly because the program's TLS configuration has no client
    /// certificate.
    MaybeNoneInProgram,
}

impl TlsCause {
    /// Returns what the message says about the server, or `None` if the error kind's own text fits.
    pub(super) const fn what(self) -> Option<&'static str> {
        Some(match self {
            Self::Version1 => "has a certificate of X.509 version 1, which cannot name a host",
            Self::NotForServers => "has a certificate that is not for servers",
            Self::Unfit => "has a certificate that this client cannot verify",
            Self::NoName => "has a certificate that names no host (a common name does not count)",
            Self::NoneInProgram => "requires a client certificate, but this client has none",
            _ => return None,
        })
    }

    pub(super) const fn hint(self) -> &'static str {
        match self {
            Self::NotInFile => {
                "add the authority that signed it, and any intermediate one, to the address's file \
                 of authorities; if it is self-signed, add the certificate itself"
            }
            Self::NotInProgram => {
                "add the authority that signed it to the roots of the program's TLS configuration"
            }
            Self::Version1 | Self::NoName => {
                "give the server a certificate of version 3 with its host name or IP address in \
                 subjectAltName (openssl x509 -req -extfile)"
            }
            Self::NotForServers => "give the server one with serverAuth in its extendedKeyUsage",
            Self::Unfit => {
                "give the server one that is signed with SHA-256 or better, has a key of ECDSA or \
                 of RSA with at least 2048 bits, and has no unusual critical extension"
            }
            Self::OtherName => "correct the server name in the address: the server has another one",
            Self::UnknownName => "use the host name that it serves, or add ?server_name=NAME",
            Self::NoneInProgram => "add one to the program's TLS configuration",
            Self::MaybeNone => {
                "it may require a client certificate: add \
                 ?cert=/path/to/client.pem&key=/path/to/client.key; or else enable TLS 1.3 on it"
            }
            Self::MaybeNoneInProgram => {
                "it may require a client certificate: add one to the program's TLS configuration; \
                 or else enable TLS 1.3 on it"
            }
        }
    }
}
