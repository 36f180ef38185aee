"""Checks that the history of one key is linearizable."""


class Register:
    """Tracks every state that the key can be in: its value, and the changes that have begun and not yet taken effect.

    A change takes effect at most once, at any time after it begins, and only on the value that it meant to replace. One
    that succeeds takes effect before it ends. Each method raises AssertionError if no order explains the history.
    """

    def __init__(self, value):
        self.states, self.history = {(value, frozenset())}, []

    def begin(self, before, after):
        change = len(self.history), before, after
        self.history.append(f"begin {before!r:.20} -> {after!r:.20}")
        self.states = {(value, pending | {change}) for value, pending in self.states}
        return change

    def succeed(self, change):
        self.keep(f"change {change[0]} succeeds", lambda _, pending: change not in pending)

    def fail_without_effect(self, change):
        self.keep(f"change {change[0]} has no effect", lambda _, pending: change in pending)
        self.states = {(value, pending - {change}) for value, pending in self.states}

    def write(self, value):
        """Records a change that has replaced any value."""
        self.keep(f"write {value!r:.20}", lambda *_: True)
        self.states = {(value, pending) for _, pending in self.states}

    def read(self, seen):
        self.keep(f"read {seen!r:.20}", lambda value, _: value == seen)

    def keep(self, event, is_possible):
        self.history.append(event)
        while further := {(change[2], pending - {change}) for value, pending in self.states
                          for change in pending if change[1] == value} - self.states:
            self.states |= further
        self.states = {state for state in self.states if is_possible(*state)}
        if not self.states:
            raise AssertionError(f"not linearizable: {self.history}")
