//! A user name or password of an address, given either directly or as the path of a file.

use std::sync::Arc;

use super::{Credentials, Login, Secret, file::NamedFile, password};
use crate::phrase::Phrase;

/// A user name or password: either its value, or the file to read it from.
pub(super) enum Credential {
    Fixed(Secret),
    InFile(NamedFile),
}

impl Credential {
    pub(super) fn fixed(text: String) -> Self {
        Self::Fixed(Secret::new(text))
    }

    fn read(&self) -> Result<Secret, String> {
        match self {
            Self::Fixed(secret) => Ok(secret.clone()),
            Self::InFile(file) => password::of_file(file),
        }
    }

    fn may_change(&self) -> bool {
        matches!(self, Self::InFile(file) if file.may_change())
    }
}

/// Builds a login from a user name and a password. If one is in a file that may change, the login
/// reads it again whenever new credentials are needed.
pub(super) fn login(
    user: Option<Credential>,
    password: Credential,
    warnings: &mut Vec<Phrase>,
) -> Result<Login, String> {
    if let Credential::InFile(file) = &password {
        warnings.extend(file.warning());
        warnings.extend(password::warning_of_space(file));
    }
    let may_change = password.may_change() || user.as_ref().is_some_and(Credential::may_change);
    let read = move || -> Result<Credentials, String> {
        let user = user.as_ref().map(Credential::read).transpose()?;
        Ok(Credentials { user, password: password.read()?, expires: None })
    };
    let current = Some(read()?);
    if !may_change {
        return Ok(Login::new(current, None));
    }
    let source = async move |_: &str| Ok(read()?);
    Ok(Login::new(current, Some(Arc::new(source))))
}
