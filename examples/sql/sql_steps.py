# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""A seed's endless sequence of steps, and the tables that each prefix of it leaves.

A step is one transaction or one statement, and always changes the tables. Acknowledging one that
did not would vouch for its predecessor, which a killed writer may have left visible but unsynced.
"""

from random import Random
from typing import Callable, NamedTuple, Optional, Sequence, TypeVar, Union

from sql_database import Database

T = TypeVar("T")
# A text is kept as "@TAG:SIZE@" until it is needed, so that replaying a step is cheap.
Value = Union[int, str, None]
# Changes the named table and returns the statement, or returns "" if it does not apply.
Change = Callable[[str], str]

PROGRESS = "progress"  # its row has the number of the last step that was a transaction
BARE_STEPS_MAX = 2  # consecutive steps that are single statements
REOPEN = "-- close and open the database"
TABLES_MAX = 4
COLUMNS_MAX = 8
INDEXES_MAX = 2
ROWS_ENOUGH = 150
TEXT_SIZES = (10, 10, 40, 40, 40, 200, 200, 700, 700, 3_000, 9_000, 20_000)
LARGE_SIZES = (40_000, 70_000, 300_000)
# A bug may show in only a few of one statement's executions, so the hundreds of a seed choose what
# it repeats most.
FOCUSES = ("mixed", "tables", "columns", "indexes", "maintenance")


def expand(text: str) -> str:
    """Replaces each @TAG:SIZE@ with its characters. Those of every third tag compress well."""
    parts = text.split("@")
    for at in range(1, len(parts), 2):
        tag, size = map(int, parts[at].split(":"))
        unit = Random(tag).randbytes(size // 2 + 1).hex() if tag % 3 and size > 40 else f"{tag}-"
        parts[at] = (unit * (size // len(unit) + 1))[:size]
    return "".join(parts)


def literal(value: Value) -> str:
    return "NULL" if value is None else repr(value)


def single_rows(statement: str) -> list[str]:
    head, values, rows = statement.partition(" VALUES (")
    return [f"{head}{values}{row})" for row in rows[:-1].split("), (")] if values else [statement]


class Table(NamedTuple):
    columns: list[tuple[str, str]]  # name and type: id, body, and at least 1 number
    indexes: dict[str, str]  # the column of each
    rows: dict[int, tuple[Value, ...]]  # by id

    def copy(self) -> "Table":
        return Table(self.columns.copy(), self.indexes.copy(), self.rows.copy())


class Step(NamedTuple):
    prelude: list[str]  # leaves the tables as they are, so it can be repeated
    statements: list[str]

    def script(self, dialect: Database) -> list[str]:
        """What is sent to the database."""
        prelude, statements = self
        if not dialect.multi_row_values:
            prelude, statements = ([row for sql in part for row in single_rows(sql)]
                                   for part in self)
            if len(self.statements) == 1 < len(statements):
                statements = ["BEGIN", *statements, "COMMIT"]
        return [dialect.begin_statement if sql == "BEGIN" else expand(sql)
                for sql in prelude + statements]

    def summary(self) -> str:
        if len(self.statements) > 1:
            return ", ".join(text if text.startswith("ROLLBACK") else text.partition(" ")[0]
                             for text in self.statements)
        return self.statements[0].partition(" VALUES")[0].partition(" (id")[0]


class Workload:
    """`tables` is the state after `number` steps."""

    def __init__(self, dialect: Database, seed: int) -> None:
        self.dialect = dialect
        self.random = Random(seed).random  # the one method that Python keeps stable
        self.tables: dict[str, Table] = {}
        self.focus = dialect.workload_options.get("focus", FOCUSES[seed // 100 % len(FOCUSES)])
        self.number = 0
        self.serial = 0
        self.bare_steps = 0
        self.decks: dict[str, list[int]] = {}

    def below(self, limit: int) -> int:
        return int(self.random() * limit)

    def pick(self, options: Sequence[T]) -> T:
        return options[int(self.random() * len(options))]

    def deal(self, name: str, options: Sequence[T]) -> T:
        """Draws each option once before any repeats, so that a short recording has them all."""
        deck = self.decks[name] = self.decks.get(name) or list(range(len(options)))
        return options[deck.pop(self.below(len(deck)))]

    def fresh(self) -> int:
        self.serial += 1
        return self.serial

    def names(self) -> list[str]:
        return [name for name in self.tables if name != PROGRESS]

    def advance(self) -> Step:
        self.number += 1
        if self.number == 1:
            self.tables[PROGRESS] = Table([("id", "integer"), ("step", "integer")], {}, {})
            return Step([], [f"CREATE TABLE {PROGRESS} (id INTEGER PRIMARY KEY, step INTEGER)"])
        if self.number == 2:
            return Step([], [self.create_table("")])
        if self.number == 3:
            self.tables[PROGRESS].rows[0] = (0, 3)
            first = f"INSERT INTO {PROGRESS} VALUES (0, 3)"
            return Step([], ["BEGIN", first, self.insert(self.names()[0]), "COMMIT"])
        prelude = self.prelude()
        kind = self.deal("step", ("transaction", "transaction", "schema", "schema", "insert"))
        if self.favoured_changes():
            kind = "schema"
        if kind == "transaction" or self.bare_steps == BARE_STEPS_MAX:
            self.bare_steps = 0
            return Step(prelude, [*self.transaction(), "COMMIT"])
        self.bare_steps += 1
        bare = self.change_schema() if kind == "schema" else self.insert(self.pick(self.names()))
        return Step(prelude, [bare])

    def prelude(self) -> list[str]:
        card = self.deal("prelude", range(10))
        maintains = card < 2 or (card > 3 and self.focus == "maintenance")
        if maintains and self.dialect.maintenance:
            statement = self.deal("maintenance", self.dialect.maintenance)
            return [statement.format(table=self.pick(self.names()))]
        if card == 2:
            return [*self.undone(self.transaction), "ROLLBACK"]
        return [REOPEN] if card == 3 and self.below(8) == 0 else []

    def undone(self, draw: Callable[[], T]) -> T:
        before = {name: table.copy() for name, table in self.tables.items()}
        drawn = draw()
        self.tables = before
        return drawn

    def transaction(self) -> list[str]:
        statements = ["BEGIN", f"UPDATE {PROGRESS} SET step = {self.number}"]
        self.tables[PROGRESS].rows[0] = (0, self.number)
        if self.dialect.transactional_ddl and self.below(5) == 0:
            statements.append(self.change_schema())
        for _ in range(1 + self.below(4)):
            if self.dialect.savepoints and self.below(10) == 0:
                statements += ["SAVEPOINT s", self.undone(self.change_rows), *self.spill(),
                               "ROLLBACK TO s"]
            statements.append(self.change_rows())
        return statements

    def spill(self) -> list[str]:
        """Rewrites more than a small cache holds. The caller must roll it back."""
        name = max(self.names(), key=lambda name: len(self.tables[name].rows))
        key = min(self.tables[name].rows, default=0)
        sizes = [min(size, self.dialect.text_size_max) for size in LARGE_SIZES]
        return [f"UPDATE {name} SET body = '@{self.number}:{size}@' WHERE id = {key}"
                for size in sizes[::-1]]

    def text(self, sizes: Sequence[int]) -> str:
        size = min(self.pick(sizes), self.dialect.text_size_max)
        return f"@{self.fresh()}:{size - self.below(size // 8)}@"

    def change_rows(self) -> str:
        name = self.pick(self.names())
        columns, _, rows = self.tables[name]
        kind = self.deal("rows", ("insert", "insert", "add", "add", "text", "large", "delete"))
        crowded = len(rows) > ROWS_ENOUGH
        if not rows or (kind == "insert" and not crowded):
            return self.insert(name)
        keys = sorted(rows)
        first = self.below(len(keys))
        if kind in ("text", "large"):
            key, body = keys[first], self.text(LARGE_SIZES if kind == "large" else TEXT_SIZES)
            rows[key] = (key, body, *rows[key][2:])
            return f"UPDATE {name} SET body = '{body}' WHERE id = {key}"
        keys = keys[first:first + (ROWS_ENOUGH if crowded else self.pick((1, 4, 40)))]
        where = f"WHERE id BETWEEN {keys[0]} AND {keys[-1]}"
        if kind != "add":
            for key in keys:
                del rows[key]
            return f"DELETE FROM {name} {where}"
        at, amount = 2 + self.below(len(columns) - 2), 1 + self.below(99)
        for key in keys:  # an addition shows a log record that was applied twice
            row = rows[key]
            if isinstance(old := row[at], int):
                rows[key] = (*row[:at], old + amount, *row[at + 1:])
        return f"UPDATE {name} SET {columns[at][0]} = {columns[at][0]} + {amount} {where}"

    def insert(self, name: str) -> str:
        columns, _, rows = self.tables[name]
        count = self.deal("count", (1, 1, 1, 1, 2, 3, 5, 50))
        rest = [self.below(20) or None for _ in columns[3:]]
        tail = "".join(", " + literal(value) for value in rest)
        values = []
        for _ in range(count):
            body, number = self.text(TEXT_SIZES if count < 50 else (40, 700)), self.below(1000)
            key = self.serial * 618_033_989 % 1_000_000_007  # unique, and all over the tree
            rows[key] = (key, body, number, *rest)
            values.append(f"({key}, '{body}', {number}{tail})")
        return f"INSERT INTO {name} VALUES {', '.join(values)}"

    def favoured_changes(self) -> Sequence[Change]:
        families: dict[str, Sequence[Change]] = {
            "tables": (self.create_table, self.drop_table, self.rename_table, self.truncate),
            "columns": (self.add_column, self.drop_column, self.rename_column, self.widen_column),
            "indexes": (self.create_index, self.drop_index)}
        return families.get(self.focus, ())

    def change_schema(self) -> str:
        changes = (self.create_table, self.create_table, self.drop_table, self.rename_table,
                   self.truncate, self.add_column, self.drop_column, self.rename_column,
                   self.widen_column, self.create_index, self.create_index, self.drop_index)
        return (self.apply_one("focus", self.favoured_changes())
                or self.apply_one("schema", changes) or self.insert(self.names()[0]))

    def apply_one(self, deck: str, changes: Sequence[Change]) -> str:
        for _ in changes:
            change, names = self.deal(deck, changes), self.names()
            first = self.below(len(names))
            for name in names[first:] + names[:first]:
                if statement := change(name):
                    return statement
        return ""

    def unused_name(self) -> str:
        """Names come back, so that recovery can confuse a table with an earlier one."""
        return self.pick([f"t{n}" for n in range(TABLES_MAX + 1) if f"t{n}" not in self.tables])

    def can_alter(self, name: str) -> bool:
        return self.dialect.alters_indexed_tables or not self.tables[name].indexes

    def unindexed_column(self, name: str) -> Optional[int]:
        columns, indexes, _ = self.tables[name]
        free = [at for at in range(2, len(columns)) if columns[at][0] not in indexes.values()]
        return self.pick(free) if free else None

    def create_table(self, _: str) -> str:
        if len(self.names()) == TABLES_MAX:
            return ""
        name = self.unused_name()
        numbers = [(f"c{self.fresh()}", "integer") for _ in range(2 + self.below(2))]
        self.tables[name] = Table([("id", "integer"), ("body", "text"), *numbers], {}, {})
        rest = ", ".join(f"{column} INTEGER" for column, _ in numbers)
        return (f"CREATE TABLE {name} (id INTEGER PRIMARY KEY, body {self.dialect.text_type}, "
                f"{rest})")

    def drop_table(self, name: str) -> str:
        if not self.dialect.drop_table or len(self.names()) == 1:
            return ""
        del self.tables[name]
        return self.dialect.drop_table.format(table=name)

    def rename_table(self, name: str) -> str:
        if not self.dialect.rename_table or not self.can_alter(name):
            return ""
        new = self.unused_name()
        self.tables[new] = self.tables.pop(name)
        return self.dialect.rename_table.format(table=name, new=new)

    def truncate(self, name: str) -> str:
        if not self.dialect.truncate or not self.tables[name].rows:
            return ""
        self.tables[name].rows.clear()
        return self.dialect.truncate.format(table=name)

    def add_column(self, name: str) -> str:
        columns, _, rows = self.tables[name]
        if not self.dialect.add_column or len(columns) == COLUMNS_MAX or not self.can_alter(name):
            return ""
        column, default = f"c{self.fresh()}", self.pick((None, self.number))
        columns.append((column, "integer"))
        rows.update({key: (*row, default) for key, row in rows.items()})
        return self.dialect.add_column.format(table=name, column=column, default=literal(default))

    def drop_column(self, name: str) -> str:
        (columns, _, rows), at = self.tables[name], self.unindexed_column(name)
        if not (self.dialect.drop_column and at and len(columns) > 3 and self.can_alter(name)):
            return ""
        rows.update({key: row[:at] + row[at + 1:] for key, row in rows.items()})
        return self.dialect.drop_column.format(table=name, column=columns.pop(at)[0])

    def rename_column(self, name: str) -> str:
        columns, at = self.tables[name].columns, self.unindexed_column(name)
        if not (self.dialect.rename_column and at and self.can_alter(name)):
            return ""
        old, kind = columns[at]
        columns[at] = (f"c{self.fresh()}", kind)
        return self.dialect.rename_column.format(table=name, column=old, new=columns[at][0])

    def widen_column(self, name: str) -> str:
        columns = self.tables[name].columns
        narrow = [at for at in range(2, len(columns)) if columns[at][1] == "integer"]
        if not (self.dialect.widen_column and narrow and self.can_alter(name)):
            return ""
        at = self.pick(narrow)
        columns[at] = (columns[at][0], "bigint")
        return self.dialect.widen_column.format(table=name, column=columns[at][0])

    def create_index(self, name: str) -> str:
        (columns, indexes, _), at = self.tables[name], self.unindexed_column(name)
        if not (self.dialect.create_index and at and len(indexes) < INDEXES_MAX):
            return ""
        index = f"i{self.fresh()}"
        indexes[index] = columns[at][0]
        return self.dialect.create_index.format(table=name, index=index, column=indexes[index])

    def drop_index(self, name: str) -> str:
        indexes = self.tables[name].indexes
        if not self.dialect.drop_index or not indexes:
            return ""
        index = self.pick(list(indexes))
        del indexes[index]
        return self.dialect.drop_index.format(table=name, index=index)
