//! Time slicing: two groups of processes have the machine in turn, so that both meet its changes of speed.
//!
//! ```text
//!   one side with its server     ####....####....####....##       its time is the sum of its slices
//!   the other with its server    ....####....####....####..###    `.` is stopped by SIGSTOP
//! ```

use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use tokio::time::{Instant, timeout};

use crate::BenchResult;

/// Length of a turn: several times that of a request in a burst, and far below any timeout.
pub(crate) const SLICE: Duration = Duration::from_millis(200);

/// Runs two futures to their ends, each only while the processes beside it run. Returns the time that each had.
pub(crate) async fn alternate<T>(
    slice: Duration,
    groups: [([u32; 3], impl Future<Output = BenchResult<T>>); 2],
) -> BenchResult<[Duration; 2]> {
    let (mut unfinished, mut stopped, mut times) = (Vec::new(), Vec::new(), [Duration::ZERO; 2]);
    for (index, (processes, work)) in groups.into_iter().enumerate() {
        stopped.push(Group(processes));
        stopped[index].signal(Signal::STOP)?;
        unfinished.push((index, Box::pin(work)));
    }
    while !unfinished.is_empty() {
        let (index, mut work) = unfinished.remove(0);
        let begin = Instant::now();
        stopped[index].signal(Signal::CONT)?;
        let ended = timeout(slice, &mut work).await;
        stopped[index].signal(Signal::STOP)?;
        times[index] += begin.elapsed();
        match ended {
            Ok(result) => drop(result?),
            Err(_) => unfinished.push((index, work)),
        }
    }
    Ok(times)
}

/// Processes that continue when this is dropped.
struct Group([u32; 3]);

impl Group {
    fn signal(&self, signal: Signal) -> BenchResult {
        for id in self.0 {
            kill_process(Pid::from_raw(id.try_into()?).ok_or("a process has the id 0")?, signal)?;
        }
        Ok(())
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        _ = self.signal(Signal::CONT);
    }
}
