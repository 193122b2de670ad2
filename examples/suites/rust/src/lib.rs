// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//! The code under test: one file for each key.
use std::{fs, io, io::Write, path::Path};

/// Returns once the value is durable.
pub fn put(dir: &Path, key: &str, value: &str) -> io::Result<()> {
    let mut file = fs::File::create(dir.join("new"))?;
    file.write_all(value.as_bytes())?;
    file.sync_all()?; // delete this line to see a failure
    fs::rename(dir.join("new"), dir.join(key))?;
    fs::File::open(dir)?.sync_all()
}
