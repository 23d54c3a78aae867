//! A one-node cluster with real pods, for use from a shell.

use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use real_node::{Lifetime, Node};

use crate::{TaskError, TaskResult, program};

#[derive(Args)]
pub(crate) struct Arguments {
    /// Folder for the node's files; it takes about 2 GB
    #[arg(long, global = true, default_value_os_t = std::env::temp_dir().join("konfidence-node"))]
    directory: PathBuf,
    #[command(subcommand)]
    task: Task,
}

#[derive(Subcommand)]
enum Task {
    /// Start the node with a registry, the Gateway API, Traefik, Flux, and an image of the work tree's controllers and console
    Up {
        /// Start only the node and its registry
        #[arg(long)]
        bare: bool,
    },
    /// Run a shell or a command in the node's network, with kubectl, helm, flux, oras and konfidence
    Shell {
        /// The command [default: bash]
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        command: Vec<OsString>,
    },
    /// Stop the node and remove its files
    Down,
}

impl From<real_node::Error> for TaskError {
    fn from(error: real_node::Error) -> Self {
        Self::new(error.to_string())
    }
}

pub(crate) fn run(root: &Path, Arguments { directory, task }: &Arguments) -> TaskResult {
    match task {
        Task::Up { bare } => {
            if !bare {
                let programs = ["--bin=konfidence", "--bin=konfidence-controllers", "--bin=konfidence-api"];
                program::succeed(program::build(root).args(programs))?;
            }
            let node = Node::up(directory, Lifetime::Detached)?;
            if !bare {
                let stays = |error| format!("{error}\nthe node runs until `cargo xtask cluster down`");
                node.equip(&program::built("")?, &["konfidence-api"]).map_err(|error| TaskError::new(stays(error)))?;
            }
            println!("ready; continue with `cargo xtask cluster shell`. The logs are in {}/log", directory.display());
        }
        Task::Shell { command } => {
            let absent = format!("no node runs in {}; `cargo xtask cluster up` starts one", directory.display());
            let node = Node::find(directory).ok_or_else(|| TaskError::new(absent))?;
            let mut shell = node.command(command.first().map_or("bash".as_ref(), OsString::as_os_str));
            return Err(TaskError::new(format!("nsenter: {}", shell.args(command.iter().skip(1)).exec())));
        }
        Task::Down => println!("{}", if Node::down(directory)? { "stopped" } else { "no node ran there" }),
    }
    Ok(())
}
