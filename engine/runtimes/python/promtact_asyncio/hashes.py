# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Makes a set of objects, such as tasks or connections, iterate in the same order in each replay.

Python hashes an object by its address. Here it is numbered when it is first hashed.
"""
from __future__ import annotations

import contextlib
import functools
import gc
import itertools
import weakref
from typing import Any

HAS_GC = 1 << 14  # gc.get_objects() finds the objects of such a class
_numbers = itertools.count()
_known: dict[int, tuple[int, weakref.ref[Any]]] = {}  # by address


def _remember(one: object, number: int) -> int:
    _known[id(one)] = number, weakref.ref(one, functools.partial(_known.pop, id(one)))
    return number


@functools.lru_cache(maxsize=None)
def _original(kind: Any) -> Any:
    hashes = (vars(base).get("__hash__", _hash) for base in kind.__mro__)
    return next(one for one in hashes if one is not _hash)


def _hash(one: Any) -> int:
    if known := _known.get(id(one)):
        return known[0]
    kind: Any = type(one)
    original = _original(kind)  # in `class Name(Mixin, str)`, that of str must still win
    return _remember(one, next(_numbers)) if original is object.__hash__ else original(one)


def _is_plain(kind: Any) -> bool:
    # A typing.Protocol would require the new method of all that implement it.
    return bool(kind.__weakrefoffset__ and kind.__flags__ & HAS_GC and not issubclass(kind, type)
                and not vars(kind).get("_is_protocol")
                and not any("__hash__" in vars(base) for base in kind.__mro__[:-1]))


def install() -> None:
    """Covers the future objects of all classes that Python code has defined so far."""
    gc.unfreeze()
    objects = gc.get_objects()
    kinds: dict[int, Any] = {}
    pending: list[Any] = [object]
    while pending:
        kind = pending.pop()
        if id(kind) not in kinds and kind is not type:
            kinds[id(kind)] = kind
            pending += type.__subclasses__(kind)
    plain = {key: kind for key, kind in kinds.items() if _is_plain(kind)}
    for one in objects:  # these may be in a set already
        if id(type(one)) in plain:
            _remember(one, hash(one))
    for kind in plain.values():
        with contextlib.suppress(TypeError):  # a built-in class
            type.__setattr__(kind, "__hash__", _hash)
