"""Holds a lock and a group membership with tooz, and prints the members of the group whenever they change."""
import sys
import time

from tooz import coordination

coordinator = coordination.get_coordinator(sys.argv[1], b"self")
name = sys.argv[2].encode()
coordinator.start(start_heart=True)
coordinator.create_group(name).get()
coordinator.join_group(name).get()
lock = coordinator.get_lock(name)
assert lock.acquire()

shown = None
while True:
    try:
        members = "members: " + b" ".join(sorted(coordinator.get_members(name).get())).decode()
    except Exception as error:  # as a service does, it tries again in its next period
        members = repr(error)
    if members != shown:
        print(members, flush=True)
    shown = members
    time.sleep(0.5)
