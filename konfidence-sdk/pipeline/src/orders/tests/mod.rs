mod access;
pub(crate) mod fixture;
mod preparations;
mod renders;
