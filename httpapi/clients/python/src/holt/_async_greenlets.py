"""Finds out which exception a suspended greenlet is handling.

SQLAlchemy runs its blocking core in a greenlet, and cleans up there after a cancellation. The coroutine that drives the
greenlet is then no longer handling anything.
"""

import functools
import sys
from collections.abc import Callable
from typing import Any

from ._lifetime import log

_TP_TRAVERSE = 71
"""The number of the slot in Python's stable ABI."""


def handled_in_greenlets(candidates: list[Any]) -> list[BaseException]:
    """Returns the exceptions that the suspended greenlets among some objects are handling."""
    kind = getattr(sys.modules.get("greenlet"), "greenlet", None)
    suspended = [each for each in candidates if kind and issubclass(type(each), kind) and each.gr_frame]
    return [found for each in suspended for found in _referents_of(kind)(each) if isinstance(found, BaseException)]


@functools.cache
def _referents_of(kind: type) -> Callable[[Any], list[Any]]:
    """Returns the equivalent of gc.get_referents for a type. That function skips a greenlet until it has ended."""
    try:
        import ctypes  # Some builds of Python lack it.

        get_slot = ctypes.PYFUNCTYPE(ctypes.c_void_p, ctypes.py_object, ctypes.c_int)
        visitor = ctypes.PYFUNCTYPE(ctypes.c_int, ctypes.py_object, ctypes.c_void_p)
        traverser = ctypes.PYFUNCTYPE(ctypes.c_int, ctypes.py_object, visitor, ctypes.c_void_p)
        traverse = traverser(get_slot(("PyType_GetSlot", ctypes.pythonapi))(kind, _TP_TRAVERSE))
    except (ImportError, AttributeError, TypeError) as error:
        log.warning("this Python cannot look into greenlets, so a lost lock may interrupt a cleanup in one: %s", error)
        return lambda _: []

    def referents(greenlet: Any) -> list[Any]:
        found: list[Any] = []

        def visit(referent: Any, _: object) -> int:
            found.append(referent)
            return 0

        traverse(greenlet, visitor(visit), None)
        return found

    return referents
