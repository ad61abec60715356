"""A device's program on nats.py. It takes time for each request, and prints when it begins and when it is done."""

import asyncio
import sys

import nats


async def main(port, name):
    nc = await nats.connect(f"nats://127.0.0.1:{port}", max_reconnect_attempts=-1, reconnect_time_wait=0.1)
    subscription = await nc.subscribe(f"commands.{name}.>")
    async for request in subscription.messages:
        print("begin", request.data.decode(), flush=True)
        await asyncio.sleep(0.15)
        print("done", request.data.decode(), flush=True)
        await request.respond(request.data)


asyncio.run(main(*sys.argv[1:]))
