"""A device's NATS service on nats.py. It takes time for each request, and prints its begin and end."""

import asyncio
import sys

import nats
import nats.micro


async def handle(request):
    print("begin", request.data.decode(), flush=True)
    await asyncio.sleep(0.15)
    print("done", request.data.decode(), flush=True)
    await request.respond(request.data)


async def main(port, name):
    nc = await nats.connect(f"nats://127.0.0.1:{port}", max_reconnect_attempts=-1, reconnect_time_wait=0.1)
    service = await nats.micro.add_service(nc, name="pump", version="1.0.0")
    await service.add_endpoint(name="valve", subject=f"commands.{name}.valve", handler=handle)
    await asyncio.Event().wait()


asyncio.run(main(*sys.argv[1:]))
