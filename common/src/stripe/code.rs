//! An erasure code: how many fragments of data and of parity a stripe has.

use crate::limits::{DATA_FRAGMENTS_MAX, PARITY_FRAGMENTS_MAX};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::ops::Range;
use std::str::FromStr;

/// The code k+m, in one byte: k − 1 in the upper half, m in the lower. One that was decoded may be [out of range](Code::is_supported).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Code(pub(super) u8);

/// No code that Cairn writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "a code is K+M, such as 4+2, with 1 to {DATA_FRAGMENTS_MAX} data fragments and 0 to {PARITY_FRAGMENTS_MAX} of parity, and only 1+0 has none"
)]
pub struct CodeError;

impl Code {
    /// The code of `data` and `parity` fragments.
    pub const fn new(data: u8, parity: u8) -> Result<Code, CodeError> {
        // Fragments without parity would lose more than one copy does.
        if data == 0 || data > DATA_FRAGMENTS_MAX || parity > PARITY_FRAGMENTS_MAX || (parity == 0 && data > 1) {
            return Err(CodeError);
        }
        Ok(Code((data - 1) << 4 | parity))
    }

    /// Whether [`Code::new`] makes it.
    pub fn is_supported(self) -> bool {
        Code::new(self.data(), self.parity()).is_ok()
    }

    /// k: so many fragments give the chunk back.
    pub const fn data(self) -> u8 {
        (self.0 >> 4) + 1
    }

    /// m: so many may be lost.
    pub const fn parity(self) -> u8 {
        self.0 & 0xf
    }

    /// k + m.
    pub const fn width(self) -> u8 {
        self.data() + self.parity()
    }

    /// The numbers of its fragments: data first.
    pub fn numbers(self) -> Range<u8> {
        0..self.width()
    }

    /// 1+m: copies that survive as many losses.
    pub const fn mirror(self) -> Code {
        Code(self.parity())
    }

    /// Whether every fragment is a whole copy.
    pub fn is_mirror(self) -> bool {
        self.data() == 1
    }
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}+{}", self.data(), self.parity())
    }
}

impl fmt::Debug for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl FromStr for Code {
    type Err = CodeError;

    fn from_str(text: &str) -> Result<Code, CodeError> {
        let (data, parity) = text.split_once('+').ok_or(CodeError)?;
        let number = |text: &str| text.trim().parse().map_err(|_| CodeError);
        Code::new(number(data)?, number(parity)?)
    }
}
