//! Bucket settings that are set and read one at a time: each is one type and one row of the table in `table.rs`.
//!
//! One command and one request serve them all ([`wire::bucket_setting`]). From the table the masters know where a setting is stored, from
//! which feature level on, and who may read and change it; gateways cache each.
//!
//! Settings that depend on each other are not here: quota, public access, policy, ownership, encryption, versioning and history. They are
//! changed together, by a [`BucketChange`], or have commands of their own.

use crate::bucket::BucketChange;
use crate::policy::Action;
use crate::wire::{self, DecodeError, Extensible};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The first feature level whose rows are [`Extensible`].
const EXTENSIBLE_LEVEL: u16 = 4;
/// Settings of that level and later have numbers from here on; the masters' other rows stay below.
const FIRST_NUMBER: u8 = 0x80;

/// The type of a setting. Its default is what a new bucket has.
pub trait BucketSetting:
    Default + PartialEq + Serialize + DeserializeOwned + Into<SettingValue> + Send + Sync + 'static
{
    /// Its row of the table.
    const KIND: SettingKind;

    /// The value, if it is of this setting.
    fn from_value(value: SettingValue) -> Option<Self>;

    /// The bytes that the masters store. The default has no row.
    fn to_row(&self) -> Option<Vec<u8>> {
        let is_extensible = Self::KIND.row().level >= EXTENSIBLE_LEVEL;
        let encode = || if is_extensible { wire::encode(&Extensible(self)) } else { wire::encode(self) };
        (*self != Self::default()).then(encode)
    }

    /// Reverse of [`BucketSetting::to_row`].
    fn from_row(row: Option<&[u8]>) -> Result<Self, DecodeError> {
        match row {
            None => Ok(Self::default()),
            Some(row) if Self::KIND.row().level >= EXTENSIBLE_LEVEL => wire::decode(row).map(|Extensible(value)| value),
            Some(row) => wire::decode(row),
        }
    }
}

/// How the masters store a setting.
#[derive(Clone, Copy, Debug)]
pub struct SettingRow {
    /// First byte of its key; the bucket's id follows. Never reused.
    pub number: u8,
    /// The feature level that brought it. Below it no such row is written or deleted.
    pub level: u16,
    /// Whether stored bytes are such a row.
    pub verify: fn(&[u8]) -> Result<(), DecodeError>,
}

/// What policies call the operations on a setting. The right that a grant needs follows from each.
#[derive(Clone, Copy, Debug)]
pub struct SettingActions {
    /// To read it.
    pub get: Action,
    /// To set it.
    pub put: Action,
    /// To put it back to its default.
    pub delete: Action,
}

/// Makes [`SettingKind`], [`SettingValue`] and each [`BucketSetting`] from the table.
macro_rules! bucket_settings {
    ($($(#[$doc:meta])* $name:ident($type:ty) {
        number: $number:literal, level: $level:literal,
        get: $get:ident, put: $put:ident, delete: $delete:ident,
        check: $check:expr,
    })*) => {
        /// Which setting. It travels by its name.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
        #[non_exhaustive]
        pub enum SettingKind {
            $($(#[$doc])* $name,)*
        }

        /// A value of any setting. It travels by its name.
        #[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
        #[non_exhaustive]
        pub enum SettingValue {
            $($(#[$doc])* $name($type),)*
        }

        impl SettingKind {
            /// All settings; `kind as usize` is the index of each.
            pub const ALL: &[SettingKind] = &[$(SettingKind::$name),*];

            /// How it is stored.
            pub const fn row(self) -> super::SettingRow {
                match self {
                    $(SettingKind::$name => super::SettingRow {
                        number: $number,
                        level: $level,
                        verify: |row| <$type>::from_row(Some(row)).map(drop),
                    },)*
                }
            }

            /// What it takes to read and change it.
            pub const fn actions(self) -> super::SettingActions {
                use super::Action as A;
                match self {
                    $(SettingKind::$name => super::SettingActions { get: A::$get, put: A::$put, delete: A::$delete },)*
                }
            }

            /// As [`BucketSetting::from_row`].
            pub fn value_of(self, row: Option<&[u8]>) -> Result<SettingValue, super::DecodeError> {
                match self {
                    $(SettingKind::$name => <$type>::from_row(row).map(SettingValue::$name),)*
                }
            }
        }

        impl SettingValue {
            /// Of which setting it is.
            pub fn kind(&self) -> SettingKind {
                match self {
                    $(SettingValue::$name(_) => SettingKind::$name,)*
                }
            }

            /// Whether it is what a new bucket has.
            pub fn is_default(&self) -> bool {
                match self {
                    $(SettingValue::$name(value) => *value == <$type>::default(),)*
                }
            }

            /// The first broken limit, if any.
            pub fn check(&self) -> Result<(), SettingsError> {
                match self {
                    $(SettingValue::$name(value) => {
                        let check: fn(&$type) -> Result<(), SettingsError> = $check;
                        check(value)
                    })*
                }
            }

            /// As [`BucketSetting::to_row`].
            pub fn to_row(&self) -> Option<Vec<u8>> {
                match self {
                    $(SettingValue::$name(value) => value.to_row(),)*
                }
            }
        }

        $(
            const _: () = assert!($level < super::EXTENSIBLE_LEVEL || $number >= super::FIRST_NUMBER);

            impl BucketSetting for $type {
                const KIND: SettingKind = SettingKind::$name;

                fn from_value(value: SettingValue) -> Option<$type> {
                    if let SettingValue::$name(value) = value { Some(value) } else { None }
                }
            }

            impl From<$type> for SettingValue {
                fn from(value: $type) -> SettingValue {
                    SettingValue::$name(value)
                }
            }
        )*
    };
}

mod table;
#[cfg(test)]
mod tests;

pub use table::*;

impl SettingValue {
    /// What it takes to give a bucket this value.
    pub fn action(&self) -> Action {
        let actions = self.kind().actions();
        if self.is_default() { actions.delete } else { actions.put }
    }
}

impl BucketChange {
    /// The settings of the table that it names.
    pub fn settings(&self) -> impl Iterator<Item = SettingValue> + use<> {
        let each = [
            self.tags.clone().map(SettingValue::Tags),
            self.lifecycle.clone().map(SettingValue::Lifecycle),
            self.cors.clone().map(SettingValue::Cors),
            self.website.clone().map(SettingValue::Website),
            self.notifications.clone().map(SettingValue::Notifications),
        ];
        each.into_iter().flatten()
    }
}
