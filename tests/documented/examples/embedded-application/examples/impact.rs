//! What Helm would do between two renderings:
//! `cargo run --package embedded-application --example impact -- main.yaml branch.yaml`.

use std::error::Error;
use std::process::ExitCode;
use std::{env, fs};

use konfidence_sdk::application::forecast::{Applier, Proposal, read_objects};
use konfidence_sdk::application::impact::Effect;
use konfidence_sdk::text::OneLine;

fn main() -> Result<ExitCode, Box<dyn Error>> {
    let [_, from, to] = &env::args().collect::<Vec<_>>()[..] else { return Err("name two rendered files".into()) };
    let before = read_objects(&fs::read_to_string(from)?, from)?;
    let after = read_objects(&fs::read_to_string(to)?, to)?;
    let report = Proposal::of_files(after, Applier::Helm, None).after(before).report(Effect::Breaks, &[]);
    for line in report.lines() {
        println!("{}", OneLine(line));
    }
    Ok(if report.stops { ExitCode::from(3) } else { ExitCode::SUCCESS })
}
