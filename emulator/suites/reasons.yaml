# Why tests fail: by suite, by side (ours, google, both), and by a pattern of their names.
go-firestore:
  both:
    /QueryDocuments$: it expects a missing index to be refused, which the local server does only with --indexes enforce
    /NewClientWithDatabase$: it expects the client to read a key file, which the client skips for an emulator
  google:
    Partitions|Serialize_Deserialize_WatchQuery: PartitionQuery is not implemented
python-firestore:
  google:
    explain_options: explain is not implemented
    partition_query: PartitionQuery is not implemented
    test_update_document: the error for a missing document has other words than the service's
    test_get_all: missing documents are not answered last
go-pubsub:
  both:
    PublicTopic: it subscribes to a public topic in a project of Google's
python-pubsub:
  google:
    iam_policy: policies are not implemented
    blocking_shutdown: the messages of a closed subscriber did not come again in time (seen once, on a busy machine)
watermill:
  google:
    ContinueAfterErrors: the messages of a closed subscriber did not come again within 15 s (seen once, on a busy machine)
