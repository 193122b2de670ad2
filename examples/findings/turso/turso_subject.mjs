// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
// usage: node turso_subject.mjs write FILE RUN [sync] | check FILE
// `sync` syncs the database file before the first insert. Any error gives status 1.
import fs from 'node:fs'
import { connect } from '@tursodatabase/database'

const [role, file, run, workaround] = process.argv.slice(2)
const valueOf = key => `${key};`.repeat(30)
const db = await connect(file)
await db.exec('CREATE TABLE IF NOT EXISTS t (k TEXT, v TEXT)')

if (role === 'write') {
  if (workaround === 'sync') fs.fsyncSync(fs.openSync(file))
  for (let number = 1; ; number++) {
    const key = `${run}-${number}`
    await db.exec(`INSERT INTO t VALUES ('${key}', '${valueOf(key)}')`)
    fs.writeSync(1, `${key}\n`)
  }
}

const rows = new Map((await (await db.prepare('SELECT k, v FROM t')).all()).map(Object.values))
const acknowledged = fs.readFileSync(0, 'utf8').split('\n').filter(Boolean)
const lost = acknowledged.filter(key => rows.get(key) !== valueOf(key))
if (lost.length) fs.writeSync(2, `lost ${lost.length} of ${acknowledged.length} commits\n`)
// Closing the database would checkpoint it.
process.reallyExit(lost.length ? 1 : 0)
