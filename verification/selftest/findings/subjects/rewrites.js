// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
// usage: node rewrites.js SUBJECT MODULE old|new|check, in the data directory.
// Saves the old or the new content once. Any error is uncaught, which gives status 1.
const assert = require('assert')
const fs = require('fs')
const { promisify } = require('util')
const [name, modulePath, step] = process.argv.slice(2)
const Module = require(modulePath)
const contentOf = version => `${version};`.repeat(2500)

const subjects = {
  atomic: () => Module.sync('f', contentOf(step)),
  conf: () => new Module({ cwd: process.cwd(), projectName: 'x' }).set('key', contentOf(step)),
  stream: () => Module.createWriteStream('tmp').end(contentOf(step)),

  // Loading compacts the file. Only NeDB needs a checker, because it has a recovery.
  async nedb () {
    const db = new Module({ filename: 'db' })
    const call = (method, ...values) => promisify(db[method]).apply(db, values)
    const documents = (version, length) =>
      Array.from({ length }, (_, i) => ({ _id: version + i, text: version.repeat(30) }))
    const added = { old: documents('old', 100), new: documents('new', 1) }
    await call('loadDatabase')
    if (step !== 'check') return call('insert', added[step])
    for (const document of added.old.concat(fs.readFileSync(0).length ? added.new : [])) {
      assert.deepStrictEqual(await call('findOne', { _id: document._id }), document)
    }
  }
}

subjects[name]()
