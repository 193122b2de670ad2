// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
// usage: node stores.js STORE MODULE RUN|check, in the data directory.
// A writer and a checker for each store. Any error ends the process with status 1.
const fs = require('fs')
const [name, modulePath, run] = process.argv.slice(2)

// Some values span pages, so that a write can tear or be short.
const valueOf = key => `${key};`.repeat(key.endsWith('3') ? 1200 : 30)

// Each returns put(key, value), which is durable, and rows(), which lists the [key, value] pairs.
const stores = {
  kuzu () {
    const { Connection, Database } = require(modulePath)
    const db = new Connection(new Database('db', 64 << 20, true, false, 1 << 30), 1)
    db.querySync('CREATE NODE TABLE IF NOT EXISTS T(k STRING PRIMARY KEY, v STRING)').close()
    return {
      put: (k, v) => db.querySync(`CREATE (:T {k: '${k}', v: '${v}'})`).close(),
      rows: () => db.querySync('MATCH (t:T) RETURN t.k, t.v').getAllSync().map(Object.values)
    }
  },

  async duckdb () {
    const instance = await require(modulePath).DuckDBInstance.create('db')
    const db = await instance.connect()
    await db.run('CREATE TABLE IF NOT EXISTS t(k TEXT, v TEXT)')
    return {
      put: (k, v) => db.run(`INSERT INTO t VALUES ('${k}', '${v}')`),
      rows: async () => (await db.runAndReadAll('SELECT k, v FROM t')).getRows()
    }
  },

  async turso () {
    const db = await (await import(require.resolve(modulePath))).connect('db')
    await db.exec('CREATE TABLE IF NOT EXISTS t(k TEXT, v TEXT)')
    return {
      async put (k, v) {
        if (k.endsWith('5')) await db.exec('PRAGMA wal_checkpoint(TRUNCATE)')
        await db.exec(`INSERT INTO t VALUES ('${k}', '${v}')`)
      },
      rows: async () => (await db.prepare('SELECT k, v FROM t').all()).map(Object.values)
    }
  },

  sonic () {
    const SonicBoom = require(modulePath)
    let log
    return {
      put (k, v) {
        if (!log) {
          log = new SonicBoom({ fd: fs.openSync(`log${run}`, 'a'), minLength: 16000, sync: false })
          fs.fsyncSync(fs.openSync('.', 'r'))
        }
        log.write(`${k} ${v}\n`)
        log.flushSync()
        fs.fsyncSync(log.fd)
      },
      rows: () => fs.readdirSync('.').filter(file => file.startsWith('log'))
        .flatMap(file => fs.readFileSync(file, 'utf8').split('\n')).map(line => line.split(' '))
    }
  }
}

async function write (store) {
  for (let number = 1; ; number++) {
    const key = `${run}-${number}`
    await store.put(key, valueOf(key))
    fs.writeSync(1, `${key}\n`)
  }
}

async function check (store) {
  const found = new Map(await store.rows())
  const lost = fs.readFileSync(0, 'utf8').split('\n').filter(k => k && found.get(k) !== valueOf(k))
  if (lost.length) throw new Error(`lost ${lost.length} acknowledged writes: ${lost.slice(0, 6)}`)
}

// The store is not closed, because that would checkpoint it and remove the log under test.
Promise.resolve().then(stores[name]).then(run === 'check' ? check : write).then(
  () => process.reallyExit(0),
  error => {
    fs.writeSync(2, `${error}\n`)
    process.reallyExit(1)
  })
