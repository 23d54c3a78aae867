//! The life of a node: its folder, its namespaces, and commands inside them.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use std::{env, thread};

use real_apiserver::{registry, tools};

use crate::programs::{self, Programs};
use crate::{Error, run};

/// The id that root of the node has on the machine. With id 0 the kubelet would own the machine's `/proc/sys`.
const FIRST_ID: u32 = 300_000;
/// The file with the id and the process namespace of process 1. It also marks the folder as that of a node.
const RECORD: &str = "konfidence-node";
const POLL: Duration = Duration::from_millis(200);
/// Maximum number of polls until the node is ready, or until it has ended.
const POLLS: usize = 1500;

/// How long a node runs if nothing stops it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lifetime {
    /// It ends with its [`Node`], or with the process that started it.
    Supervised,
    /// It outlives the process that started it.
    Detached,
}

/// A running node.
#[derive(Debug)]
pub struct Node {
    folder: PathBuf,
    /// The id of its process 1, as the machine sees it.
    init: u32,
    /// The parent of process 1, if this process started the node. A supervised node ends when its standard input closes.
    parent: Option<Child>,
}

impl Node {
    /// Fetches the programs, starts a node with its files in `folder`, and waits until it can run pods.
    ///
    /// # Errors
    /// If the machine cannot run it, `folder` is in use, or a program does not start. Its logs then stay in `folder`.
    pub fn up(folder: &Path, lifetime: Lifetime) -> Result<Self, Error> {
        require_root()?;
        if Self::find(folder).is_some() {
            return Err(Error(format!("a node runs in {}; `cargo xtask cluster down` stops it", folder.display())));
        }
        let programs = programs::fetch()?;
        Self::down(folder)?;
        let folder = fill(folder, &programs)?;
        require_space(&folder)?;
        let (mut parent, init) = start(&folder, lifetime)?;
        for _ in 0..POLLS {
            if folder.join("ready").exists() {
                return Ok(Self { folder, init, parent: Some(parent) });
            }
            if !matches!(parent.try_wait(), Ok(None)) {
                break;
            }
            thread::sleep(POLL);
        }
        stop(&folder)?;
        Err(not_started(&folder))
    }

    /// Returns the node that runs in `folder`.
    pub fn find(folder: &Path) -> Option<Self> {
        let record = fs::read_to_string(folder.join(RECORD)).ok()?;
        let init = record.split(' ').next()?.parse().ok()?;
        // The id may have been given to another process.
        (record_of(init)? == record).then_some(Self { folder: folder.canonicalize().ok()?, init, parent: None })
    }

    /// Stops the node in `folder` and removes the folder. Returns whether a node ran there.
    ///
    /// # Errors
    /// If the folder holds something else than a node, or the node does not end.
    pub fn down(folder: &Path) -> Result<bool, Error> {
        if fs::read_dir(folder).is_ok_and(|mut entries| entries.next().is_some()) && !folder.join(RECORD).exists() {
            return Err(Error(format!("{} holds other files than those of a node; name another", folder.display())));
        }
        let was_up = stop(folder)?;
        if folder.exists() {
            fs::remove_dir_all(folder).map_err(Error::file(folder))?;
        }
        Ok(was_up)
    }

    /// Returns a command that runs `program` in the node's network, with the variables of `files/bin/node-env`. It keeps
    /// the user and the working directory, and ends with the node at the latest.
    pub fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let mut nsenter = tools::command("nsenter");
        nsenter.arg(format!("--target={}", self.init)).args(["--mount", "--net", "--pid", "--uts", "--"]);
        nsenter.arg("env").arg("--chdir").arg(env::current_dir().unwrap_or_else(|_| self.folder.clone()));
        nsenter.arg(self.folder.join("bin/node-env")).arg(program);
        nsenter.env("REGISTRY_USER", registry::USER).env("REGISTRY_PASSWORD", registry::PASSWORD);
        nsenter
    }

    /// Installs the Gateway API, Traefik and Flux, and pushes busybox and an image of the controllers in `built`. The image
    /// also gets the `further` programs of that folder, each of which makes the start of a pod slower.
    ///
    /// # Errors
    /// If one of them does not become ready.
    pub fn equip(&self, built: &Path, further: &[&str]) -> Result<(), Error> {
        run(self.command("node-equip").arg(built).args(further.iter().map(|program| built.join(program)))).map(drop)
    }

    /// Returns a function that lists the ids of the node's processes, also once the node has ended. Those of two nodes have
    /// the same users, so it tells them apart by their user namespace.
    ///
    /// # Errors
    /// If the node has ended already.
    pub fn processes(&self) -> Result<impl Fn() -> Vec<u32> + use<>, Error> {
        let path = PathBuf::from(format!("/proc/{}/ns/user", self.init));
        // While the file is open, the kernel gives the namespace's number to no other.
        let users = File::open(&path).map_err(Error::file(&path))?;
        Ok(move || {
            let own = users.metadata().ok().map(|it| it.ino());
            let all = fs::read_dir("/proc").into_iter().flatten().flatten();
            all.filter(|entry| fs::metadata(entry.path().join("ns/user")).is_ok_and(|it| Some(it.ino()) == own))
                .filter_map(|entry| entry.file_name().to_str()?.parse().ok())
                .collect()
        })
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        if let Some(parent) = &mut self.parent
            && parent.stdin.is_some()
        {
            // This closes its standard input first.
            let _ = parent.wait();
        }
    }
}

fn require_root() -> Result<(), Error> {
    match fs::metadata("/proc/self") {
        Ok(process) if process.uid() == 0 => Ok(()),
        Ok(_) => Err(Error("the node needs root, to map the users of its pods to unprivileged ids; use sudo".into())),
        Err(_) => Err(Error("the node needs Linux".into())),
    }
}

/// On a full disk the node starts, and only its pods fail, minutes later.
fn require_space(folder: &Path) -> Result<(), Error> {
    const GIGABYTES: u64 = 4;
    let table = run(Command::new("df").args(["--output=avail", "--block-size=MB"]).arg(folder))?;
    match table.lines().last().and_then(|line| line.trim().trim_end_matches("MB").parse::<u64>().ok()) {
        Some(free) if free < GIGABYTES * 1000 => Err(Error(format!(
            "the node needs {GIGABYTES} GB for its images, and {} has {free} MB free; make room on that disk",
            folder.display()
        ))),
        _ => Ok(()),
    }
}

/// Puts all that the node reads into `folder`, since its root may not read the cache or the repository. Returns the
/// folder's absolute path.
fn fill(folder: &Path, programs: &Programs) -> Result<PathBuf, Error> {
    fs::create_dir_all(folder).map_err(Error::file(folder))?;
    let folder = folder.canonicalize().map_err(Error::file(folder))?;
    let write = |name: &str, text: &str| fs::write(folder.join(name), text).map_err(Error::file(&folder.join(name)));
    write(RECORD, "")?;
    write("htpasswd", &registry::htpasswd())?;
    let files = Path::new(env!("CARGO_MANIFEST_DIR")).join("files/.");
    run(Command::new("cp").arg("-R").arg(files).arg(&folder))?;
    run(Command::new("chown").arg("-R").arg(format!("{FIRST_ID}:{FIRST_ID}")).arg(&folder))?;
    // Hard links save a gigabyte, but work only within one file system.
    let place = |from: &Path, to: &Path| {
        let copy = |flags| run(Command::new("cp").arg(flags).arg(from).arg(to));
        copy("-RHTlf").or_else(|_| copy("-RHTf")).map(drop)
    };
    for program in &programs.files {
        place(program, &folder.join("bin").join(program.file_name().unwrap_or_default()))?;
    }
    place(&programs.debian, &folder.join("debian"))?;
    place(&programs.postgres, &folder.join("postgres"))?;
    let definitions: Vec<_> = programs.definitions.iter().map(|path| format!("{}\n", path.display())).collect();
    write("definitions", &definitions.concat())?;
    Ok(folder)
}

/// Starts `init.sh` in new namespaces. Returns its parent and its id.
fn start(folder: &Path, lifetime: Lifetime) -> Result<(Child, u32), Error> {
    let log = folder.join("init.log");
    let log = File::create(&log).map_err(Error::file(&log))?;
    let spawn = |command: &mut Command| command.spawn().map_err(|error| Error(format!("{command:?}: {error}")));

    // Only a process outside of a user namespace can map more than one id into it.
    let mut holder = tools::command("unshare");
    let mut holder =
        spawn(holder.args(["--user", "sh", "-c", "echo; read _"]).stdin(Stdio::piped()).stdout(Stdio::piped()))?;
    if holder.stdout.take().and_then(|output| BufReader::new(output).lines().next()).is_none() {
        return Err(Error("the node needs user namespaces, which this machine or container does not allow".into()));
    }
    for map in ["uid_map", "gid_map"] {
        fs::write(format!("/proc/{}/{map}", holder.id()), format!("0 {FIRST_ID} 65536")).map_err(|error| {
            Error(format!("the node needs the ids from {FIRST_ID} on, which a rootless container lacks: {error}"))
        })?;
    }

    let mut nsenter = tools::command("nsenter");
    nsenter.arg(format!("--target={}", holder.id())).args(["--user", "--setuid=0", "--setgid=0", "env", "-i"]);
    nsenter.args(["PATH=/usr/sbin:/usr/bin:/sbin:/bin", "unshare", "--mount", "--net", "--pid", "--uts", "--ipc"]);
    nsenter.args(["--fork", "--kill-child", "--mount-proc"]).arg(folder.join("init.sh"));
    match lifetime {
        Lifetime::Supervised => nsenter.arg("cat").stdin(Stdio::piped()),
        Lifetime::Detached => nsenter.args(["sleep", "infinity"]).stdin(Stdio::null()),
    };
    nsenter.current_dir(folder).process_group(0).stdout(log.try_clone().map_err(Error::file(folder))?).stderr(log);
    let mut parent = spawn(&mut nsenter)?;
    let init = loop {
        let children = fs::read_to_string(format!("/proc/{0}/task/{0}/children", parent.id()));
        match children.map(|children| children.trim().parse::<u32>()) {
            Ok(Err(_)) if matches!(parent.try_wait(), Ok(None)) => thread::sleep(POLL),
            found => break found.ok().and_then(Result::ok),
        }
    };
    // This closes its standard input first.
    let _ = holder.wait();
    let Some((init, record)) = init.and_then(|init| Some((init, record_of(init)?))) else {
        let _ = parent.kill();
        return Err(not_started(folder));
    };
    fs::write(folder.join(RECORD), record).map_err(Error::file(folder))?;
    Ok((parent, init))
}

fn record_of(init: u32) -> Option<String> {
    Some(format!("{init} {}", fs::read_link(format!("/proc/{init}/ns/pid")).ok()?.display()))
}

fn not_started(folder: &Path) -> Error {
    let log = fs::read_to_string(folder.join("init.log")).unwrap_or_default();
    Error(format!("the node did not start; its logs are in {}\n{}", folder.display(), log.trim()))
}

/// Kills process 1 and waits for its end, which the kernel delays until all other processes of the node have ended.
fn stop(folder: &Path) -> Result<bool, Error> {
    let Some(node) = Node::find(folder) else { return Ok(false) };
    run(Command::new("sh").args(["-c", "kill -KILL $0", &node.init.to_string()]))?;
    for _ in 0..POLLS {
        if !Path::new(&format!("/proc/{}", node.init)).exists() {
            return Ok(true);
        }
        thread::sleep(POLL);
    }
    Err(Error(format!("process {} of the node does not end", node.init)))
}
