# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""usage: xapian_subject.py setup DATA | write DATA RUN [syncdir] | check DATA

Commits one document at a time, with default settings. `syncdir` also syncs the directory."""

import os
import sys

import xapian  # type: ignore

import records


def commit(database: xapian.WritableDatabase, key: str) -> None:
    document = xapian.Document()
    document.set_data(records.value_of(key))
    document.add_term("Q" + key)
    database.add_document(document)
    database.commit()


def main(role: str, data: str, *words: str) -> None:
    if role == "setup":
        commit(xapian.WritableDatabase(data), "setup-1")  # creates the files of the tables
    elif role == "write":
        database, directory = xapian.WritableDatabase(data), os.open(data, os.O_RDONLY)
        for key in records.keys(words[0]):
            commit(database, key)
            if words[1:] == ("syncdir",):
                os.fsync(directory)
            records.acknowledge(key)
    else:
        database = xapian.Database(data)
        records.check("commits", lambda key: next(
            (database.get_document(hit.docid).get_data() for hit in database.postlist("Q" + key)),
            None))


if __name__ == "__main__":
    main(*sys.argv[1:])
