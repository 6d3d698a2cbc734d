"""Copies the records of the topic `events` that contain "error" to the topic `errors`.

Started again, it goes on from its last checkpoint. docs/send/kafka.md shows how to run it.

Arguments: BROKERS CHECKPOINT_DIRECTORY
"""

import sys

from pyspark.sql import SparkSession
from pyspark.sql.functions import col

brokers, checkpoints = sys.argv[1:]
kafka = {"kafka.bootstrap.servers": brokers, "kafka.enable.metrics.push": "false"}

spark = (
    SparkSession.builder.master("local[2]")
    .config("spark.ui.enabled", "false")
    .config("spark.driver.host", "127.0.0.1")
    .config("spark.driver.bindAddress", "127.0.0.1")
    .getOrCreate()
)

events = spark.readStream.format("kafka").options(**kafka, subscribe="events", startingOffsets="earliest").load()
errors = events.where(col("value").cast("string").contains("error")).select("key", "value")

(
    errors.writeStream.format("kafka")
    .options(**kafka, topic="errors", checkpointLocation=checkpoints)
    .trigger(processingTime="1 second")
    .start()
    .awaitTermination()
)
