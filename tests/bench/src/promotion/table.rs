//! Figures with their limits and verdicts, as Markdown and JSON.

use std::path::Path;

use serde::Serialize;
use serde_json::{Value, json};

use crate::{BenchResult, report};

/// A bound on a figure.
#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Limit {
    AtMost(f64),
    AtLeast(f64),
}

impl Limit {
    fn admits(self, value: f64) -> bool {
        match self {
            Self::AtMost(limit) => value <= limit,
            Self::AtLeast(limit) => value >= limit,
        }
    }

    fn text(self) -> String {
        match self {
            Self::AtMost(limit) => format!("≤ {limit}"),
            Self::AtLeast(limit) => format!("≥ {limit}"),
        }
    }
}

/// One row of the table.
#[derive(Default)]
pub(crate) struct Figure {
    name: String,
    samples: Vec<f64>,
    must: Option<Limit>,
    aim: Option<Limit>,
}

impl Figure {
    pub(crate) fn must(&mut self, limit: impl Into<Option<Limit>>) -> &mut Self {
        self.must = limit.into();
        self
    }

    pub(crate) fn aim(&mut self, limit: impl Into<Option<Limit>>) {
        self.aim = limit.into();
    }

    fn value(&self) -> f64 {
        percentile(&self.samples, 50)
    }

    fn misses(&self, limit: Option<Limit>) -> bool {
        limit.is_some_and(|limit| !limit.admits(self.value()))
    }

    fn verdict(&self) -> &'static str {
        match (self.must, self.aim) {
            (None, None) => "",
            (must, _) if self.misses(must) => "MUST MISSED",
            (_, aim) if self.misses(aim) => "aim missed",
            _ => "met",
        }
    }
}

/// All rows, in the order of their first samples.
#[derive(Default)]
pub(crate) struct Figures(Vec<Figure>);

impl Figures {
    /// Adds a sample to the row `name`.
    pub(crate) fn add(&mut self, name: impl Into<String>, sample: f64) -> &mut Figure {
        let name = name.into();
        eprintln!("  {name}: {}", number(sample));
        let index = self.0.iter().position(|figure| figure.name == name).unwrap_or_else(|| {
            self.0.push(Figure { name, ..Figure::default() });
            self.0.len() - 1
        });
        self.0[index].samples.push(sample);
        &mut self.0[index]
    }

    /// Adds a sample of the controllers, one of the bare client, and their ratio, whose row it returns.
    pub(crate) fn compare(&mut self, name: &str, unit: &str, [ours, bare]: [f64; 2]) -> &mut Figure {
        self.add(format!("{name}, {unit}"), ours);
        self.add(format!("{name}, bare, {unit}"), bare);
        self.add(format!("{name}, ours : bare"), ours / bare)
    }

    /// Returns the names of the rows that miss what they must reach.
    pub(crate) fn missed(&self) -> impl Iterator<Item = &str> {
        self.0.iter().filter(|figure| figure.misses(figure.must)).map(|figure| figure.name.as_str())
    }

    pub(crate) fn markdown(&self) -> String {
        let mut table = comfy_table::Table::new();
        table.set_header(["figure", "median", "range", "must", "aim", "verdict"]);
        for figure in &self.0 {
            let [least, median, greatest] = [0, 50, 100].map(|rank| number(percentile(&figure.samples, rank)));
            let range = if least == greatest { String::new() } else { format!("{least} to {greatest}") };
            let [must, aim] = [figure.must, figure.aim].map(|limit| limit.map(Limit::text).unwrap_or_default());
            table.add_row([&figure.name, &median, &range, &must, &aim, figure.verdict()]);
        }
        report::markdown(table)
    }

    /// Writes `NAME.md` and `NAME.json`; `run` describes how they were made.
    pub(crate) fn write(&self, directory: &Path, name: &str, run: &Value) -> BenchResult {
        let rows = self.0.iter().map(|figure| {
            json!({
                "name": figure.name, "median": figure.value(), "samples": figure.samples,
                "must": figure.must, "aim": figure.aim, "verdict": figure.verdict(),
            })
        });
        let all = json!({"run": run, "figures": rows.collect::<Value>()});
        std::fs::create_dir_all(directory)?;
        std::fs::write(directory.join(format!("{name}.json")), format!("{all:#}\n"))?;
        Ok(std::fs::write(directory.join(format!("{name}.md")), self.markdown())?)
    }
}

/// Returns a percentile by nearest rank. Without samples it is not a number, which no limit admits.
pub(crate) fn percentile(samples: &[f64], rank: usize) -> f64 {
    let mut sorted = samples.to_vec();
    sorted.sort_by(f64::total_cmp);
    sorted.get((sorted.len() * rank).div_ceil(100).saturating_sub(1)).copied().unwrap_or(f64::NAN)
}

/// Formats about three significant digits.
fn number(value: f64) -> String {
    let decimals = [1.0, 10.0, 100.0].iter().filter(|bound| value.fract() != 0.0 && value < **bound).count();
    format!("{value:.decimals$}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_verdict_is_that_of_the_median() {
        for (median, verdict) in [(0.98, "met"), (0.92, "aim missed"), (0.919, "MUST MISSED")] {
            let mut figures = Figures::default();
            for sample in [median, 2.0, 0.1] {
                figures.add("rate", sample).must(Limit::AtLeast(0.92)).aim(Limit::AtLeast(0.98));
            }
            assert_eq!(figures.0[0].verdict(), verdict);
        }
    }
}
