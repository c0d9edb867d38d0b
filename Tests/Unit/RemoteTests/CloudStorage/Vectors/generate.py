"""Prints signatures.json: S3 requests with awkward keys, as botocore encodes and signs them."""

import json
import random
import sys
from types import SimpleNamespace
from urllib.parse import urlsplit

import botocore.session
from botocore.config import Config

ALPHABET = " +%&=?#;:,@$!*'()[]{}<>|\\^`\"-_.~aZ09éß日\u0301😀"


def main():
    chance = random.Random(1)
    vectors = []

    def record(request, **_):
        headers = {k.lower(): v.decode() if isinstance(v, bytes) else v for k, v in request.headers.items()}
        signed = headers["authorization"].partition("SignedHeaders=")[2].partition(",")[0].split(";")
        vectors[-1] |= {
            "method": request.method,
            "path": urlsplit(request.url).path,
            "headers": {name: headers.get(name, "s3.test") for name in [*signed, "authorization"]},
        }
        # A response from this hook replaces the network request.
        return SimpleNamespace(status_code=204, headers={}, content=b"<Empty/>", raw=None)

    for number in range(40):
        token = "session/token+=" if number % 3 == 0 else None
        client = botocore.session.get_session().create_client(
            "s3", "eu-west-1", endpoint_url="https://s3.test", aws_access_key_id="AKIDEXAMPLE",
            aws_secret_access_key="secret/example+", aws_session_token=token,
            config=Config(s3={"addressing_style": "path"}),
        )  # fmt: skip
        client.meta.events.register("before-send", record)
        key = "/".join("".join(chance.choices(ALPHABET, k=6)) + "k" for _ in range(2))
        if number % 2:
            vectors.append({"key": key, "query": {}})
            client.delete_object(Bucket="bucket", Key=key)
        else:
            query = {"list-type": "2", "encoding-type": "url", "prefix": key[:4], "start-after": key}
            vectors.append({"query": query})
            client.list_objects_v2(Bucket="bucket", Prefix=key[:4], StartAfter=key)
    sys.stdout.write("[\n" + ",\n".join(json.dumps(vector) for vector in vectors) + "\n]\n")


main()
