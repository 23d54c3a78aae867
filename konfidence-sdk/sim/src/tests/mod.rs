//! Tests of the simulator itself, and of the statements that need more than a check of each write.

mod ablation;
mod inbox;
mod kinds;
mod landscape;
mod reach;
mod scenarios;
mod shrunk;
mod survey;
mod triggers;
mod upgrade;
