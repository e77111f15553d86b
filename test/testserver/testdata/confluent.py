"""Converts each line of standard input with Confluent's Avro serializer.

    confluent.py URL read                    hexadecimal -> a Python expression
    confluent.py URL write SUBJECT SCHEMA    a Python expression -> hexadecimal

write registers SCHEMA. If that is empty, it uses the latest version of the subject.
"""
import sys
from datetime import date, datetime, time, timezone
from decimal import Decimal

from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import SerializationContext

NAMES = {"date": date, "datetime": datetime, "time": time, "Decimal": Decimal, "UTC": timezone.utc}
BY_TOPIC = {"subject.name.strategy.type": "TOPIC"}

client = SchemaRegistryClient({"url": sys.argv[1]})
if sys.argv[2] == "read":
    read = AvroDeserializer(client, conf=BY_TOPIC)
    for line in sys.stdin:
        print(ascii(read(bytes.fromhex(line), SerializationContext("unused", "value"))))
else:
    (topic, _, field), schema = sys.argv[3].rpartition("-"), sys.argv[4]
    write = AvroSerializer(client, schema or None, conf={"auto.register.schemas": bool(schema), "use.latest.version": not schema, **BY_TOPIC})
    for line in sys.stdin:
        print((write(eval(line, NAMES), SerializationContext(topic, field)) or b"").hex())
