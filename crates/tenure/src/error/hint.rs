//! Advice for each kind of server failure.

use super::{NodeError, NodeErrorKind};

impl NodeError {
    /// What to try, for people; `None` if that depends on the server's reply.
    #[must_use]
    pub const fn hint(&self) -> Option<&'static str> {
        use NodeErrorKind as Kind;
        if self.advice.is_some() {
            return self.advice;
        }
        Some(match self.kind() {
            Kind::Unreachable if self.is_store() => {
                "check the path: its directory must exist and be writable; \
                 an address like file:///path/locks.db selects another store"
            }
            Kind::TimedOut if self.is_store() => "try again, or wait longer",
            Kind::Unreachable => "check that it is running, and that the address is right",
            Kind::NoResources => "raise the limits (ulimit -n, -u), or close unused connections",
            Kind::TimedOut | Kind::Disconnected => "try again, or check the server's load and log",
            Kind::Overloaded => "wait longer, or make fewer calls at a time",
            Kind::TooFar => "use a longer TTL",
            Kind::TooManyClients => "raise its maxclients, or close unused connections",
            Kind::PasswordMissing => {
                "put it before the host (user:password@host), or use ?password_file=/path"
            }
            Kind::Denied => {
                "check the user name and password: in the address, in ?password_file=/path, or \
                 where the program gets them"
            }
            Kind::NoCredentials => "check the password file, or the service that issues tokens",
            Kind::CertificateUntrusted => {
                "specify the authority that signed it, or the certificate itself if it is \
                 self-signed: ?ca=/path/to/ca.pem"
            }
            Kind::CertificateOfAuthority => {
                "give the server a certificate of its own, with CA:FALSE"
            }
            Kind::CertificateExpired => "renew it, or correct this host's clock",
            Kind::CertificateNameMismatch => {
                "use the host name in its certificate, or add ?server_name=NAME"
            }
            Kind::ClientCertificateMissing => {
                "add ?cert=/path/to/client.pem&key=/path/to/client.key"
            }
            Kind::ClientCertificateRefused => {
                "use one that is valid now, is for clients (clientAuth), and is signed by an \
                 authority that the server trusts"
            }
            Kind::NoTls => {
                "use the server's TLS port, or redis:// without the settings of TLS (redis-cluster:// \
                 for a cluster, redis-sentinel:// for sentinels)"
            }
            Kind::TlsRequired => {
                "use rediss:// (rediss-cluster:// for a cluster, rediss-sentinel:// for sentinels)"
            }
            Kind::TlsRefused => {
                "enable TLS 1.3 on it, or TLS 1.2 with ECDHE and AES-GCM or ChaCha20"
            }
            Kind::NoPermission => "docs/acl.md lists the permissions that a lock needs",
            Kind::ReadOnly => "use the address of the primary",
            Kind::Loading | Kind::Busy | Kind::Down => "try again later, or wait longer",
            Kind::OutOfMemory => "raise its maxmemory, or move other data to another server",
            Kind::DiskFull => "free space on that disk, or use another file: file:///path",
            Kind::Restarted | Kind::ClockStepped => "wait longer, until it grants locks",
            Kind::SameServer => "list each server once",
            Kind::CannotSave => "check the server's disk and log",
            Kind::NoReplicas => "check its replicas and min-replicas-to-write",
            Kind::WrongNode => "try again, or check the cluster with `redis-cli --cluster check`",
            Kind::Migrating => {
                "try again later; if the migration is stuck, `redis-cli --cluster fix` ends it"
            }
            Kind::NotAcknowledged => {
                "bring its replicas back; lower ?replicas=N only if it is more than their number"
            }
            Kind::KeyWithoutSlot => "remove the `}` from the key, or give it a hash tag: {TAG}",
            Kind::UnknownCommand => {
                "tenure needs Redis 6 or later, or Valkey, with no command renamed"
            }
            Kind::Protocol => "tenure needs Redis 6 or later, or Valkey",
            Kind::FenceUnusable
            | Kind::QueueUnusable
            | Kind::MarkerUnusable
            | Kind::RecordUnusable => "that key may be data: find out what wrote it, and move it",
            Kind::NumberAhead => "check the server's clock, and the lock's fence key there",
            Kind::UnfitStore => "to use another file: file:///path",
            // No hint is needed, since the error's cause says which address to use.
            Kind::WrongAddress => return None,
            Kind::Refused => return None,
        })
    }
}
