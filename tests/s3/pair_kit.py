"""A slow link and a listing of versions, for the tests and the benchmark of two-way replication."""
import asyncio
import contextlib
import threading

from feed_kit import Site
from s3_kit import start_with_s3

# isort: split
import harness


class DistantPort:
    """A port on loopback that forwards to `target`, with a round-trip time. It counts the bytes, and can be cut."""

    def __init__(self, round_trip_s: float) -> None:
        self.port, self.target, self.bytes, self.is_cut = harness.free_port(), 0, 0, False
        self._delay_s = round_trip_s / 2
        self._loop = asyncio.new_event_loop()
        self._server = self._loop.run_until_complete(asyncio.start_server(self._connect, "127.0.0.1", self.port))
        self._thread = threading.Thread(target=self._loop.run_forever, daemon=True)
        self._thread.start()

    def close(self) -> None:
        async def stop() -> None:
            self._server.close()
            others = asyncio.all_tasks() - {asyncio.current_task()}
            for task in others:
                task.cancel()
            await asyncio.gather(*others, return_exceptions=True)
        asyncio.run_coroutine_threadsafe(stop(), self._loop).result()
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()

    async def _connect(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.suppress(OSError, asyncio.CancelledError), contextlib.closing(writer):
            back_reader, back_writer = await asyncio.open_connection("127.0.0.1", self.target)
            with contextlib.closing(back_writer):
                await asyncio.gather(self._forward(reader, back_writer), self._forward(back_reader, writer))

    async def _forward(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        def deliver(data: bytes) -> None:
            if not writer.is_closing():
                writer.write(data)
        while (data := await reader.read(1 << 20)) and not self.is_cut:
            self.bytes += len(data)
            self._loop.call_later(self._delay_s, deliver, data)
        await asyncio.sleep(2 * self._delay_s)
        writer.close()


def start_behind(cluster: harness.Cluster, link: DistantPort) -> Site:
    """Starts a cluster of one node that the other site knows only by the link. Its own clients are near."""
    cluster.nodes[0].flags["s3-advertise"] = f"127.0.0.1:{link.port}"
    link.target = start_with_s3(cluster).nodes[0].s3_port
    return Site(link.target)


def versions_of(site: Site, bucket: str) -> list[tuple[str, str, str, str]]:
    """Key, version ID, time and whether it is current, of all versions and delete markers."""
    listing = site.s3.get(bucket, "versions")
    return list(zip(*(listing.all(f"*/{name}") for name in ("Key", "VersionId", "LastModified", "IsLatest")),
                    strict=True))
