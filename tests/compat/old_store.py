"""The S3 store that the buckets of an archive import from, on the port that its servers know."""

import pathlib
import sys
import threading

sys.path.append(str(pathlib.Path(__file__).parent.parent / "clients"))

from mock_store import MockStore, Object, refusal

KEY = ("OLDSTORE", "the secret of the old store")
# Archives have imported these, with the times that the mock gives them: neither may change.
OBJECTS = {
    "described": Object(b"with headers", **{"Content-Type": "text/x-old", "x-amz-meta-from": "there", "x-amz-storage-class": "STANDARD_IA"}),
    "late": Object(b"the last to be copied"),
    "multipart": Object(b"first " * 4000, b"second"),
    "removed": Object(b"removed in Cairn"),
    "replaced": Object(b"replaced in Cairn"),
}


class OldStore(MockStore):
    """Refuses other keys than its own. While it `withholds`, a read of `late` gets no answer."""

    def __init__(self, port):
        self.withholds, self.closing = False, threading.Event()
        super().__init__(OBJECTS, port)
        self.faults.append(self.refuse_or_withhold)

    def refuse_or_withhold(self, request):
        if f"{KEY[0]}/" not in request.query.get("X-Amz-Credential", request.headers.get("Authorization", "")):
            return refusal(403, "InvalidAccessKeyId")
        if self.withholds and (request.method, request.key) == ("GET", "late"):
            self.closing.wait()
        return None

    def handle_error(self, request, client_address):
        # Servers are killed in the middle of requests.
        if not isinstance(sys.exception(), ConnectionError):
            super().handle_error(request, client_address)

    def server_close(self):
        self.closing.set()
        super().server_close()
