"""A FastAPI service that sells each seat once. In this directory, with tenure, fastapi, uvicorn
and redis installed:

    REDIS_URL=redis://127.0.0.1:6379 uvicorn fastapi_app:app --workers 2 &
    curl -X POST 'http://127.0.0.1:8000/seats/12A?guest=alice'
"""

import asyncio
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import redis.asyncio
from fastapi import FastAPI, HTTPException, Request
from fastapi.responses import JSONResponse

import tenure
import tenure.asyncio

URL = os.environ["REDIS_URL"]


@asynccontextmanager
async def lifespan(_: FastAPI) -> AsyncIterator[dict[str, object]]:
    """Each start has its own clients, since a closed one stays closed and tests start often."""
    # The bookings are in the same database as the locks.
    async with (
        redis.asyncio.Redis.from_url(URL) as bookings,
        tenure.asyncio.Client(URL, prefix="lock:") as locks,
    ):
        yield {"bookings": bookings, "locks": locks}


app = FastAPI(lifespan=lifespan)


@app.post("/seats/{seat}", status_code=201)
async def book(request: Request, seat: str, guest: str) -> dict[str, str | int]:
    """Books a free seat. If the lease is lost, the block is cancelled and raises Lost."""
    bookings: redis.asyncio.Redis = request.state.bookings
    locks: tenure.asyncio.Client = request.state.locks
    async with locks.lock(f"seat:{seat}", max_hold=30).acquire(wait=10) as guard:
        booked_for = await guard.read(bookings, "GET", f"booking:{seat}")
        if booked_for is None:
            async with guard.commit(bookings) as tx:
                tx.set(f"booking:{seat}", guest)
        elif booked_for != guest.encode():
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
