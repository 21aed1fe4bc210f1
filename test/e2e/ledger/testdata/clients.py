"""Runs the ledger's librdkafka and aiokafka applications. See applications_test.go for arguments and behavior."""

import asyncio
import contextlib
import itertools
import pathlib
import sys
import threading
import time

import aiokafka
import confluent_kafka

BOOTSTRAP = sys.argv[1]
DIR = pathlib.Path(sys.argv[2])
HISTORY = open(DIR / "history", "ab", buffering=0)
TOPICS = ["orders", "debits", "credits"]
PAUSES = {"every10ms": 0.01, "every100ms": 0.1}

# Behind a silent link, the clients try the unreachable brokers in turn. aiokafka would wait 40 s for each request or
# connection, and librdkafka 30 s for each connection and 60 s for each request on an open one.
AIOKAFKA = {"bootstrap_servers": BOOTSTRAP, "request_timeout_ms": 10_000}
LIBRDKAFKA = {"bootstrap.servers": BOOTSTRAP, "socket.connection.setup.timeout.ms": 5000, "socket.timeout.ms": 10_000}


def now():
    return time.time_ns() // 1_000_000


def log(name, kind, detail):
    HISTORY.write(f"{now()} {name} {kind} {detail}".replace("\n", " ").encode() + b"\n")


def pass_gate(name, value):
    gate = DIR / f"{name}.gate"
    if gate.exists():
        log(name, "waiting", value)
        while gate.exists():
            time.sleep(0.02)
        log(name, "released", value)


def librdkafka_transfer(name):
    producer = confluent_kafka.Producer({**LIBRDKAFKA, "transactional.id": name})
    producer.init_transactions()
    while True:
        value = f"{name}:{now()}"
        producer.begin_transaction()
        for topic in "debits", "credits":
            results = []
            producer.produce(topic, value, on_delivery=lambda error, _: results.append(error))
            while not results:
                producer.poll(1)
            if results[0]:
                raise confluent_kafka.KafkaException(results[0])
        pass_gate(name, value)
        producer.commit_transaction()
        log(name, "committed", value)
        time.sleep(2)


def librdkafka_fast_transfer(name, pause):
    producer = confluent_kafka.Producer({**LIBRDKAFKA, "transactional.id": name})
    producer.init_transactions()
    for count in itertools.count(1):
        time.sleep(pause)
        while not (DIR / "fast").exists():
            time.sleep(0.1)
        value = f"{name}:{now()}"
        producer.begin_transaction()
        for topic in "fast-debits", "fast-credits":
            producer.produce(topic, value)
        if count % 5 == 0:
            producer.flush()
            log(name, "canceled", value)
            producer.abort_transaction()
        else:
            producer.commit_transaction()
            log(name, "committed", value)


def librdkafka_consume(client, name, topics):
    connection = LIBRDKAFKA if client == "librdkafka" else {"bootstrap.servers": BOOTSTRAP}
    config = {**connection, "group.id": name, "isolation.level": "read_committed"}
    with contextlib.closing(confluent_kafka.Consumer(config)) as consumer:
        consumer.subscribe(topics)
        while True:
            record = consumer.poll(1)
            if record is None:
                continue
            if not record.error():
                log(name, "consumed", f"{record.topic()} {record.offset()} {record.value().decode()}")
            elif record.error().fatal():
                raise confluent_kafka.KafkaException(record.error())


@contextlib.asynccontextmanager
async def started(client):
    try:
        await client.start()
        yield client
    finally:
        with contextlib.suppress(Exception):  # keep the original error
            await asyncio.wait_for(client.stop(), 5)


async def aiokafka_transfer(name):
    async with started(aiokafka.AIOKafkaProducer(**AIOKAFKA, transactional_id=name)) as producer:
        while True:
            value = f"{name}:{now()}"
            await producer.begin_transaction()
            for topic in "debits", "credits":
                await producer.send_and_wait(topic, value.encode())
            await asyncio.to_thread(pass_gate, name, value)
            await producer.commit_transaction()
            log(name, "committed", value)
            await asyncio.sleep(2)


async def aiokafka_consume(name, topics):
    # It sends no leader epoch, so it fetches from a former leader until it refreshes its metadata. After a failback,
    # that is an observer, which the test then keeps from replicating.
    consumer = aiokafka.AIOKafkaConsumer(
        *topics, **AIOKAFKA, group_id=name, isolation_level="read_committed", metadata_max_age_ms=20_000
    )
    async with started(consumer):
        async for record in consumer:
            log(name, "consumed", f"{record.topic} {record.offset} {record.value.decode()}")
            pass_gate(name, "batch")  # blocks the event loop


def run(client, role, name):
    transfers = role in ("slow", "steady")
    topics = {"busy": ["orders"], "shared": TOPICS + ["quiet", "empty"]}.get(role, TOPICS)
    while True:
        try:
            if client == "aiokafka":
                asyncio.run(aiokafka_transfer(name) if transfers else aiokafka_consume(name, topics))
            elif role in PAUSES:
                librdkafka_fast_transfer(name, PAUSES[role])
            elif transfers:
                librdkafka_transfer(name)
            else:
                librdkafka_consume(client, name, topics)
        except (Exception, asyncio.CancelledError) as error:
            log(name, "failed", repr(error))
        time.sleep(1)


for i in range(3, len(sys.argv), 3):
    threading.Thread(target=run, args=sys.argv[i : i + 3]).start()
threading.Event().wait()  # asyncio cannot start threads after the main thread has ended
