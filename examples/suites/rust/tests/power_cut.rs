// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
use std::{env, error::Error, fs, process};

#[test]
fn power_cut() -> Result<(), Box<dyn Error>> {
    if let (Ok(dir), Ok(lines)) = (env::var("PROMTACT_DATA"), env::var("PROMTACT_ACKED")) {
        let acked = fs::read_to_string(lines)?.lines().count();
        let found: usize = fs::read_to_string(dir + "/count")?.parse()?;
        assert!(found == acked || found == acked + 1); // one put may have been in flight
        return Ok(());
    }
    let tell = |name, text: String| env::var(name).map_or(Ok(()), |file| fs::write(file, text));
    let dir = env::temp_dir().join(format!("store-{}", process::id()));
    fs::create_dir(&dir)?;
    fs::write(dir.join("count"), "0")?; // the fixture needs no sync
    tell("PROMTACT_READY", dir.display().to_string())?;
    for count in 1..=3 {
        store::put(&dir, "count", &count.to_string())?;
        tell("PROMTACT_ACK", format!("{count}\n"))?;
    }
    Ok(fs::remove_dir_all(dir)?)
}
