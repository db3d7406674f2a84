"""Serve two REST namespaces in the folders plain and managed, and print their ports."""

import signal
import sys
import time

import lance
import pyarrow as pa
from lance.namespace import DirectoryNamespace, RestAdapter
from lance_namespace import CreateNamespaceRequest, DeclareTableRequest


def serve(properties: dict[str, str], tables: list[list[str]]) -> RestAdapter:
    """Create a namespace with some tables, and start its server."""
    namespace = DirectoryNamespace(**properties)
    for name in (["shop"], ["shop", "eu"]):
        namespace.create_namespace(CreateNamespaceRequest(id=name))
    namespace.declare_table(DeclareTableRequest(id=["declared"]))
    for name in tables:
        lance.write_dataset(pa.table({"id": range(1000)}), namespace_client=namespace, table_id=name)
    adapter = RestAdapter("dir", properties, host="127.0.0.1", port=0)
    adapter.start()
    return adapter


def main() -> None:
    """Serve until the process is ended."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    folder = sys.argv[1]
    tables = [["items"], ["shop", "a b+c$d"], ["shop", "orders"], ["shop", "eu", "orders"]]
    plain = serve({"root": f"{folder}/plain"}, tables)
    managed = serve({"root": f"{folder}/managed", "table_version_tracking_enabled": "true"}, [["shop", "orders"]])
    print("ports", plain.port, managed.port, flush=True)
    while True:  # another thread may get the signal, which would not end a pause
        time.sleep(0.1)


if __name__ == "__main__":
    main()
