# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""usage: mariadb_subject.py setup DATA [aria] | write DATA RUN [alter] | check DATA [restart]

Starts mariadbd on DATA with its default durability. Promtact ends it with this script.
`restart` kills the server once after its recovery."""

import subprocess
import sys
import time
from pathlib import Path
from typing import Any

import pymysql  # type: ignore

import records

SOCKET = "/dev/shm/mariadb.sock"
LOG = Path("/dev/shm/mariadb.log")
SMALL = ["--innodb-log-file-size=4M", "--innodb-buffer-pool-size=16M", "--key-buffer-size=1M",
         "--aria-pagecache-buffer-size=8M", "--tmpdir=/dev/shm"]
# A crash while the server creates this file prevents the next start, which is another bug. Only
# transactions across several engines need the file.
TC_LOG = "--log-tc=/dev/shm/tc.log"


def connect(server: "subprocess.Popen[bytes]") -> Any:
    while server.poll() is None:
        if "ready for connections" in LOG.read_text():
            return pymysql.connect(unix_socket=SOCKET, user="root", autocommit=True).cursor()
        time.sleep(0.02)
    errors = [line for line in LOG.read_text().splitlines()
              if "[ERROR]" in line or line.startswith("Cannot")]
    sys.exit("\n".join(["mariadbd did not start", *errors]))


def main(role: str, data: str, *words: str) -> None:
    options = ["--no-defaults", f"--datadir={data}/db", *SMALL]
    if role == "setup":
        subprocess.run(["mariadb-install-db", *options, "--force",
                        "--auth-root-authentication-method=normal"], check=True)
    command = ["mariadbd", *options, "--user=root", "--skip-networking", f"--socket={SOCKET}",
               "--pid-file=/dev/shm/mariadb.pid", TC_LOG]
    if "restart" in words:
        with subprocess.Popen(command, stderr=LOG.open("w")) as server:
            connect(server)
            server.kill()
    server = subprocess.Popen(command, stderr=LOG.open("w"))
    sql = connect(server)
    if role == "setup":
        engine = "Aria" if "aria" in words else "InnoDB"
        sql.execute(f"CREATE TABLE test.t (k VARCHAR(20) PRIMARY KEY, v BLOB) ENGINE={engine}")
        server.terminate()
        sys.exit(server.wait())
    elif role == "write":
        for key in records.keys(words[0]):
            if words[1:] == ("alter",):
                sql.execute(f"ALTER TABLE test.t ADD COLUMN `c{key}` INT")
            sql.execute("INSERT INTO test.t (k, v) VALUES (%s, %s)", (key, records.value_of(key)))
            records.acknowledge(key)
    else:
        sql.execute("SELECT k, v FROM test.t")
        records.check("rows", dict(sql.fetchall()).get)


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except pymysql.Error as error:
        sys.exit(f"mariadbd answered: {error}")
