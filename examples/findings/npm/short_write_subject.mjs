// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
// usage: node short_write_subject.mjs write-file-atomic|atomically|node:fs FILE
// Replaces FILE with 27,000 bytes. Any error gives status 1.
const [name, file] = process.argv.slice(2)
const library = await import(name)
const content = 'new'.repeat(9000)

if (name === 'node:fs') {
  library.writeFileSync(`${file}.tmp`, content, { flush: true })
  library.renameSync(`${file}.tmp`, file)
} else {
  await (library.writeFile ?? library.default)(file, content)
}
