//! The promises about time that every setup keeps.
