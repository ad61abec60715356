"""Publishes one message with nats.py's JetStream client, and prints the stream that acknowledges it."""

import asyncio
import sys

import nats


async def main(url, subject, body):
    nc = await nats.connect(url, connect_timeout=60)
    ack = await nc.jetstream().publish(subject, body.encode(), timeout=60)
    print(ack.stream)
    await nc.close()


asyncio.run(main(*sys.argv[1:]))
