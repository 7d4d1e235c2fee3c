"""A worker's /health endpoint."""
import socket
import threading
from collections.abc import Callable
from typing import Any

import uvicorn
from fastapi import FastAPI
from fastapi.responses import JSONResponse


def serve_health(listener: socket.socket, health: Callable[[], dict[str, Any]]) -> None:
    """Serves `health()` as JSON from a background thread, until the process ends."""
    app = FastAPI(title="sandstore-worker", docs_url=None, redoc_url=None)

    @app.get("/health")
    @app.head("/health", include_in_schema=False)
    async def get_health() -> JSONResponse:
        """Returns 200 while the worker is registered, and 503 otherwise."""
        report = health()
        return JSONResponse(report, status_code=200 if report["status"] == "ok" else 503)

    server = uvicorn.Server(uvicorn.Config(app, log_level="warning", lifespan="off", ws="none"))
    threading.Thread(target=server.run, args=([listener],), daemon=True).start()
