//! Clock for trying out schedules: the options of `dev` that set it, and its copy in the other commands.

use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex, PoisonError};

use clap::Args;
use http::HeaderMap;
use jiff::Timestamp;
use jiff::tz::Offset;
use konfidence_apiserver::CLOCK_HEADER;
use konfidence_sdk_core::clock::{Clock, ScaledClock, SystemClock};
use kube::Client;

/// Accepted speeds. At the highest a day takes less than a second.
const SPEEDS: RangeInclusive<f64> = 0.01..=100_000.0;

/// Accepted years of the start. Timestamps end with the year 9999, and schedules are searched years ahead.
const YEARS: RangeInclusive<i16> = 1970..=9000;

/// Arguments that set the clock of `dev`.
#[derive(Args)]
pub(crate) struct ClockArgs {
    /// Time at which the clock begins, for trying out schedules: 2027-03-27T22:00:00Z [default: now]
    ///
    /// The server, the controllers and the other commands of this program use that clock. It runs from the ready line on.
    #[arg(long, value_name = "RFC3339", value_parser = start)]
    clock_start: Option<Timestamp>,

    /// Run the clock N times as fast as real time: at 600 an hour takes six seconds [default: 1]
    #[arg(long, value_name = "N", value_parser = speed, allow_negative_numbers = true)]
    clock_speed: Option<f64>,
}

impl ClockArgs {
    /// Returns the requested clock, not started yet; `None` stands for the system clock.
    pub(crate) fn clock(&self) -> Option<Arc<ScaledClock>> {
        (self.clock_start.is_some() || self.clock_speed.is_some()).then(|| {
            let begin = self.clock_start.unwrap_or_else(|| SystemClock.now());
            Arc::new(ScaledClock::new(SystemClock, begin, self.clock_speed.unwrap_or(1.0)))
        })
    }
}

fn start(text: &str) -> Result<Timestamp, String> {
    match text.parse() {
        Ok(time) if YEARS.contains(&Offset::UTC.to_datetime(time).year()) => Ok(time),
        Ok(_) => Err(format!("a year from {} to {} is expected", YEARS.start(), YEARS.end())),
        Err(_) => Err("a date and time with an offset is expected, such as 2027-03-27T22:00:00Z".into()),
    }
}

fn speed(text: &str) -> Result<f64, String> {
    let speed = text.parse().ok().filter(|speed| SPEEDS.contains(speed));
    speed.ok_or_else(|| format!("a number from {} to {} is expected, such as 600", SPEEDS.start(), SPEEDS.end()))
}

/// The clock that the last response of a server reported, or else the system clock.
#[derive(Default)]
struct ServerClock(Mutex<Option<ScaledClock>>);

impl Clock for ServerClock {
    fn now(&self) -> Timestamp {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).as_ref().map_or_else(|| SystemClock.now(), Clock::now)
    }

    fn speed(&self) -> f64 {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).as_ref().map_or(1.0, Clock::speed)
    }
}

/// Returns a client that sends by `client`, and a clock that its responses set. That takes no request of its own.
pub(crate) fn follow(client: Client) -> (Client, Arc<dyn Clock>) {
    let namespace = client.default_namespace().to_owned();
    let clock = Arc::new(ServerClock::default());
    let shared = clock.clone();
    let service = tower::service_fn(move |request| {
        let (client, clock) = (client.clone(), shared.clone());
        async move {
            let response = client.send(request).await?;
            *clock.0.lock().unwrap_or_else(PoisonError::into_inner) = reported(response.headers());
            Ok::<_, kube::Error>(response)
        }
    });
    (Client::new(service, namespace), clock)
}

/// Returns a running copy of the clock in `headers`. It is behind the server's by the time that the response took.
fn reported(headers: &HeaderMap) -> Option<ScaledClock> {
    let (time, factor) = headers.get(CLOCK_HEADER)?.to_str().ok()?.split_once("; speed=")?;
    let clock = ScaledClock::new(SystemClock, time.parse().ok()?, speed(factor).ok()?);
    clock.start();
    Some(clock)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wrong_start_or_speed_is_refused_with_what_is_expected() {
        for text in ["tonight", "2027-03-27", "2027-03-27T22:00:00", "2027-02-30T22:00:00Z"] {
            assert!(start(text).expect_err(text).contains("such as 2027-03-27T22:00:00Z"));
        }
        for text in ["1969-12-31T23:59:59Z", "9999-01-01T00:00:00Z"] {
            assert_eq!(start(text).expect_err(text), "a year from 1970 to 9000 is expected");
        }
        for text in ["0", "-1", "NaN", "inf", "1e9", "60x"] {
            assert_eq!(speed(text).expect_err(text), "a number from 0.01 to 100000 is expected, such as 600");
        }
    }
}
