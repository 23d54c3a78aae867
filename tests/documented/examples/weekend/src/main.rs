//! Simulation of a flow before it exists on a cluster: five stages, two approvals, and a weekend without approvers.
//!
//! ```text
//!   menu --> dev --> test --> tasting --> preview --> prod
//!                         ^                       ^
//!                     the taster            the head baker         Monday to Friday, 9 to 17
//! ```
//!
//! The program prints a timeline of the actions and of what each promotion waited for:
//!
//! ```sh
//! cargo run --package weekend
//! ```

mod flow;
mod week;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut script = week::script();
    week::play(&mut script, &mut |_| Ok(()))?;
    print!("{}", script.timeline());
    Ok(())
}
