//! Earlier names of items.

/// An earlier name of [`UnknownValue`](crate::UnknownValue).
#[deprecated = "use `UnknownValue`"]
pub type UnknownWord = crate::UnknownValue;
