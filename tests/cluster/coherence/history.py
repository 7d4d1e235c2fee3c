"""The states of a tree, and the check that a call's answer comes from the states that were current during the call.

A call's window runs from the last change that had completed when the call began, to the last one that had begun when it
ended. A system call is not atomic, so each name in its path, each permission check and its result may come from another
state of the window. If no change overlaps the call, exactly one answer is legal.

These documented limits of the product make further answers legal:

- Open files follow changes asynchronously. Their window begins when they were opened (docs/guides/mount.md, "Cache
  coherence").
- So does the kernel's own check of the directory in which a path starts: it uses older permissions if concurrent calls
  and changes make it ignore the mount's reply (docs/design/known-limitations.md). The nodes' check is exact.
- A read that overlaps a truncation or rewrite returns old bytes, new bytes or the end of the file. If the reader's own
  mount truncates, it can also return zeros for the rest of the last page (docs/design/known-limitations.md).
- Nodes check a file's permissions, and those of all directories above, at every read instead of at the open. An empty
  file needs no read. For nodes a listing needs `x` as well as `r` (docs/reference/permissions.md).
"""
import mmap
from typing import NamedTuple

from coherence.model import CLI, READ, ROOT, S3, SEARCH, TOP, User, show_path

IS_NOT_ZERO = b"\0" + b"\1" * 255


class Viewer(NamedTuple):
    """Who makes a call. The kernel checks the permissions of `local`, and the nodes those of `remote`."""
    mount: str
    local: User = ROOT
    remote: User = ROOT


class Attributes(NamedTuple):
    mode: int
    owner: User
    links: int | None = None  # These two are None for a directory.
    size: int | None = None

    def __str__(self):
        kind = "directory" if self.size is None else f"file of {self.size} bytes with {self.links} links"
        return f"{kind}, mode {self.mode:o}, owner {self.owner.uid}:{self.owner.gid}"


class Call(NamedTuple):
    tree: str
    kind: str  # "stat", "read", "list", "open file", "open directory", or "reread" of an open file.
    path: tuple
    first: int  # The window, in numbers of states.
    last: int
    answer: object  # Attributes, bytes, a sorted list of names, None for an open, or the name of an errno.
    opening: "Call | None" = None  # The call that opened the descriptor at which the path starts.

    def __str__(self):
        start = f" through the descriptor of [{self.opening}]" if self.opening else ""
        return (f"{self.kind} {self.tree}/{show_path(self.path)}{start} in states {self.first}..{self.last}"
                f" -> {show_answer(self.answer)}")


def show_answer(answer):
    if isinstance(answer, bytes):
        return f"{len(answer)} bytes ({answer[:3].hex()}..{answer[-3:].hex()}, {answer.count(0)} zeros)"
    return "opened" if answer is None else str(answer)


def is_mixture(content, versions):
    """Whether each byte is at the same offset in one of the versions."""
    unexplained = -1
    for version in versions:
        common = min(len(content), len(version))
        difference = int.from_bytes(content[:common]) ^ int.from_bytes(version[:common])
        unexplained &= int.from_bytes(difference.to_bytes(common).translate(IS_NOT_ZERO).ljust(len(content), b"\1"))
    return unexplained == 0


class History:
    def __init__(self, tree):
        self.states = [tree]
        self.changes = [None]  # The change that led to each state.

    def add(self, change):
        """Returns the number of the state in which the change ends."""
        steps = self.states[-1].steps(change)
        self.states += steps
        self.changes += [change] * len(steps)
        return len(self.states) - 1

    def objection(self, viewer, call, settled=False):
        """None if the answer is legal, or else a report. With `settled`, open descriptors may not lag either."""
        check = _Check(self, viewer, call, settled)
        if check.is_legal():
            return None
        legal = " or ".join(sorted(set(map(show_answer, check.examples))))
        return "\n".join([str(call), f"  legal: {legal}", *self._timeline(call, check.visited)])

    def _timeline(self, call, numbers):
        """The last changes of the inodes that the call has used, and all changes in and just before its window."""
        def describe(state):
            return {number: self._describe(state, number) for number in sorted(numbers) if number in state.inodes}

        lines, before = [], {}
        for index, state in enumerate(self.states[:call.last + 1]):
            now = describe(state)
            changed = [f"#{number} {text}" for number, text in now.items() if before.get(number) != text]
            if changed or index >= call.first - 2:
                mark = "*" if index >= call.first else " "
                lines.append(f"  {mark}{index:4} {self.changes[index] or 'at rest'}  => {'; '.join(changed)}")
            before = now
        in_the_end = "; ".join(f"#{number} {text}" for number, text in before.items())
        return [*lines[-14 - (call.last - call.first):], f"  then: {in_the_end}"]

    @staticmethod
    def _describe(state, number):
        inode = state.inodes[number]
        held = inode.entries if inode.is_directory else show_answer(inode.content)
        removed = "" if inode.removed_from is None else f" removed from #{inode.removed_from}"
        return f"{inode.mode:o} {inode.owner.uid}:{inode.owner.gid} {held}{removed}"


class _Check:
    """Follows one call through every inode that it can have met."""

    def __init__(self, history, viewer, call, settled):
        self.history, self.viewer, self.call = history, viewer, call
        self.window = range(call.first, call.last + 1)
        self.since_opening = range(call.opening.first, call.last + 1) if call.opening and not settled else self.window
        self.examples = []  # Legal answers. A mixture of them can be legal too.
        self.visited = set()

    def is_legal(self):
        judge = {"stat": self._stat, "read": self._read, "reread": self._reread, "list": self._list,
                 "open file": self._open, "open directory": self._open}[self.call.kind]
        verdicts = [judge(number) for number in self.targets()]
        return any(verdicts) or any(type(example) is type(self.call.answer) and example == self.call.answer
                                    for example in self.examples)

    def targets(self):
        """The inodes to which the path can lead. The errors on the way become examples."""
        numbers = {TOP}
        if self.call.opening:
            numbers = _Check(self.history, self.viewer, self.call.opening, False).targets()
        for depth, name in enumerate(self.call.path):
            self.visited |= numbers
            numbers = {child for number in numbers for child in self._look_up(number, name, depth == 0)}
        self.visited |= numbers
        return numbers

    def _states(self, number, window):
        return [state for index in window if number in (state := self.history.states[index]).inodes]

    def _inodes(self, number, window):
        return [state.inodes[number] for state in self._states(number, window)]

    def _is_directory(self, number):
        return self.history.states[self.call.last].inodes[number].is_directory

    def _passes(self, verdicts):
        if not all(verdicts):
            self.examples.append("EACCES")
        return any(verdicts)

    def _kernel_permits(self, number, wanted, window):
        return self._passes([inode.permits(self.viewer.local, wanted) for inode in self._inodes(number, window)])

    def _nodes_permit(self, number, wanted, window):
        user = self.viewer.remote
        return user == ROOT or self._passes([state.reaches(user, number) and state.inodes[number].permits(user, wanted)
                                             for state in self._states(number, window)])

    def _look_up(self, number, name, is_start):
        if not self._is_directory(number):
            self.examples.append("ENOTDIR")
            return set()
        if not self._kernel_permits(number, SEARCH, self.since_opening if is_start else self.window):
            return set()
        if self._is_removed(number):
            self.examples.append("ENOENT")  # The kernel need not ask the nodes.
        if not self._nodes_permit(number, SEARCH, self.window):
            return set()
        children = {inode.entries.get(name) for inode in self._inodes(number, self.window)}
        if None in children:
            self.examples.append("ENOENT")
        return children - {None}

    def _is_removed(self, number):
        return self.history.states[self.call.last].inodes[number].removed_from is not None

    def _stat(self, number):
        self._nodes_permit(number, 0, self.window)
        legal = []
        for state in self._states(number, self.window):
            inode = state.inodes[number]
            more = () if inode.is_directory else (len(state.parents(number)), len(inode.content))
            legal.append(Attributes(inode.mode, inode.owner, *more))
        self.examples += legal
        answer = self.call.answer
        if not isinstance(answer, Attributes) or answer.size is None or self._is_directory(number):
            return False
        # The kernel can split a write, and so show a part of it.
        return (any(self._is_in_parts(change) for change in self._content_changes(number, self.window))
                and min(each.size for each in legal) <= answer.size <= max(each.size for each in legal)
                and any(each._replace(size=answer.size) == answer for each in legal))

    def _may_open(self, number, needs_directory):
        if needs_directory and not self._is_directory(number):
            self.examples.append("ENOTDIR")
            return False
        if self.call.opening and not self.call.path:  # It opens "." below the descriptor.
            return self._kernel_permits(number, READ | SEARCH, self.since_opening)
        return self._kernel_permits(number, READ, self.window)

    def _open(self, number):
        if self._may_open(number, self.call.kind == "open directory"):
            self._nodes_permit(number, READ | SEARCH * self._is_directory(number), self.window)
            self.examples.append(None)  # The nodes may refuse only the first read.
        return False

    def _list(self, number):
        if not self._may_open(number, True):
            return False
        if self._is_removed(number):
            self.examples += [[], "ENOENT"]
        if not self._nodes_permit(number, READ | SEARCH, self.window):
            return False
        listings = [set(inode.entries) for inode in self._inodes(number, self.window)]
        self.examples += map(sorted, listings)
        answer = self.call.answer
        return (isinstance(answer, list) and len(set(answer)) == len(answer)
                and set.intersection(*listings) <= set(answer) <= set.union(*listings))

    def _read(self, number):
        if not self._may_open(number, False):
            return False
        if self._is_directory(number):
            return self._reread(number)
        if any(inode.content == b"" for inode in self._inodes(number, self.window)):
            self.examples.append(b"")  # The kernel sends no read, so no node can refuse it.
        return self._nodes_permit(number, READ, self.window) and self._has_content(number, self.window)

    def _reread(self, number):
        window = self.since_opening if self.call.kind == "reread" else self.window
        self._nodes_permit(number, READ | SEARCH * self._is_directory(number), window)  # Cached pages need no node.
        if self._is_directory(number):
            self.examples.append("EISDIR")
            return False
        return self._has_content(number, window)

    def _has_content(self, number, window):
        versions = list(dict.fromkeys(inode.content for inode in self._inodes(number, window)))
        self.examples += versions
        changes, answer = self._content_changes(number, window), self.call.answer
        if not isinstance(answer, bytes) or all(
                change.kind == "append" and not self._is_in_parts(change) for change in changes):
            return False  # Only a whole version is legal.
        if not min(map(len, versions)) <= len(answer) <= max(map(len, versions)):
            return False
        cuts = [change.argument for change in changes
                if (change.client, change.kind) == (self.viewer.mount, "truncate")]
        return is_mixture(answer, versions + [
            versions[0][:cut].ljust(cut, b"\1") + bytes(-cut % mmap.PAGESIZE) for cut in cuts])

    def _content_changes(self, number, window):
        states = self.history.states
        return [self.history.changes[index] for index in window[1:] if number in states[index - 1].inodes
                and states[index - 1].inodes[number].content != states[index].inodes[number].content]

    def _is_in_parts(self, change):
        """An append is atomic across machines, but as on ext4 not for readers on the same mount."""
        if change.kind == "append":
            return change.client == self.viewer.mount
        return change.kind != "truncate" and change.client not in (CLI, S3)
