# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""A client of PostgreSQL with failover. It needs examples/chaos in PYTHONPATH."""

import sys

from chaos_client import Json, serve
from postgres_client import Postgres


class Failover(Postgres):
    def body(self, request: Json) -> Json:
        if request["f"] == "status":
            rows = self.query("SELECT pg_walfile_name(pg_current_wal_lsn()) "
                              "WHERE NOT pg_is_in_recovery()")
            # A segment's name starts with its timeline.
            return {"leader": True, "term": int(rows[0][0][:8], 16)} if rows else {"leader": False}
        reply = super().body(request)
        if request["f"] == "read":
            # Synchronous replication protects only commits that write. A plain read may come from
            # a deposed primary, or show a row that no standby has yet.
            self.query("SELECT pg_logical_emit_message(true, 'read', '')")
        return reply


if __name__ == "__main__":
    client = Failover(sys.argv[1], "read committed", 0)
    serve(client.perform, client.disconnect)
