"""A FastAPI service that sells each seat once. In this directory, with tenure, fastapi and
uvicorn installed:

    REDIS_URL=redis://127.0.0.1:6379 uvicorn fastapi_app:app --workers 2 &
    curl -X POST 'http://127.0.0.1:8000/seats/12A?guest=alice'
"""

import asyncio
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from fastapi import FastAPI, HTTPException, Request
from fastapi.responses import JSONResponse

import tenure
import tenure.asyncio

URL = os.environ["REDIS_URL"]


@asynccontextmanager
async def lifespan(_: FastAPI) -> AsyncIterator[dict[str, object]]:
    """Each start has its own client, since a closed one stays closed and tests start often."""
    async with tenure.asyncio.Client(URL, prefix="lock:") as locks:
        yield {"locks": locks}


app = FastAPI(lifespan=lifespan)


@app.post("/seats/{seat}", status_code=201)
async def book(request: Request, seat: str, guest: str) -> dict[str, str | int]:
    """Books a free seat. If the lease is lost, the block is cancelled and raises Lost."""
    locks: tenure.asyncio.Client = request.state.locks
    # The booking's key is the lock's hash tag, as a cluster or a proxy needs.
    async with locks.lock(f"{{booking:{seat}}}:lock", max_hold=30).acquire(wait=10) as guard:
        # The bookings are in the same database as the locks.
        booked_for = await guard.data.read("GET", f"booking:{seat}", decode=True)
        if booked_for is None:
            await guard.data.commit([("SET", f"booking:{seat}", guest)])
        elif booked_for != guest:
            raise HTTPException(409, "the seat is taken")
        # An earlier try may have ended between the booking and the payment.
        await charge(guest, idempotency_key=f"{seat}:{guest}")
        return {"seat": seat, "guest": guest, "fencing_token": guard.fencing_token}


async def charge(guest: str, idempotency_key: str) -> None:
    """Stands for a call to a payment service, which charges once for each key."""
    await asyncio.sleep(0.05)


@app.exception_handler(tenure.Busy)
@app.exception_handler(tenure.Lost)
@app.exception_handler(tenure.Unavailable)
async def try_again(request: Request, error: Exception) -> JSONResponse:
    """The seat may be booked already. A retry by the same guest completes that booking."""
    return JSONResponse({"detail": "please try again"}, 503, headers={"Retry-After": "1"})
