//! Describes the binary's commit, and the machine on which the benchmarks ran.

use std::process::Command;

use anyhow::Result;

/// One line for the head of the table.
pub fn headline() -> Result<String> {
    let commit = crate::simulation::build_info().commit;
    let compiler = command_output("rustc", &["--version"]).unwrap_or_else(|| "rustc unknown".into());
    let cores = std::thread::available_parallelism()?;
    Ok(format!("commit {commit} · {} · {cores} cores · {compiler}", cpu_description()))
}

fn command_output(program: &str, arguments: &[&str]) -> Option<String> {
    let output = Command::new(program).args(arguments).output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

fn cpu_description() -> String {
    let text = std::fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let model = text.lines().find_map(|line| line.strip_prefix("model name")?.split_once(':'));
    model.map_or_else(|| std::env::consts::ARCH.into(), |(_, name)| name.trim().to_owned())
}
