//! End-to-end tests, written once and run on the embedded and on a real API server.
//!
//! ```text
//!   tests/promotion/    the statements of promotion.md that the API shows, one test each and server
//!   tests/upgrade/      runs against the simulated Kratix; roles, definitions and admission
//!   tests/faults/       signals, outages and restores, with real processes
//!   tests/conformance   the laws of a store
//!            |
//!   Server   in process | over TCP | real kube-apiserver, RBAC on        Wire         records requests, injects faults
//!                                                                        ShiftedClock a clock that tests move
//! ```
//!
//! Each test gets a new embedded server. Real servers are pooled and run one test at a time, since controllers see the
//! whole cluster. The crate `real-apiserver` builds them; if it cannot, tests are skipped, or fail with `CI=true`.
//! There the controllers run as the service account of `deploy/manifests`, and the user has a role of their own.
//!
//! `KONFIDENCE_TEST_KUBECONFIG` may name an existing cluster instead; `KUBECONFIG` is ignored. That cluster needs the
//! CRDs of `deploy/crds` and must hold no Konfidence objects. The tests create only namespaces of their own, delete them
//! afterwards, and use the kubeconfig's permissions.
//!
//! # What is not shown here
//!
//! | statement | why | where it is shown |
//! |---|---|---|
//! | P37, P38, P44, P51 to the second | tests move the controllers' clock and wake them by a change: real minutes are not waited for | `konfidence-controllers`, in virtual time |
//! | P8's bound of 256 entries, P13's largest number | thousands of requests for a rule that the server has no part in | `konfidence-sdk` |
//! | P12's late controller, R1 to R14 | need a cache that is held back | `konfidence_sdk::sim` |
//! | P50 over half a day, C3 with a hundred configs | time, requests | `konfidence-controllers`, in virtual time |
//! | a Stage that does not parse | the server's schema rejects it | `konfidence-kube` |

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "this crate is for tests only")]
#![allow(clippy::missing_panics_doc, reason = "a panic is how a test fails")]

mod clock;
mod controllers;
mod faults;
mod install;
mod server;
mod turn;
mod wait;

pub use clock::ShiftedClock;
pub use controllers::Controllers;
pub use faults::{Fault, Wire};
pub use install::{NAMESPACE, apply_manifest, define, granted, manifests, redefine};
pub use server::{Kind, Server, install_on};
pub use turn::Turn;
pub use wait::{poll, soon, until};
pub use wire::Call;
