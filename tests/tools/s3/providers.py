"""tests/tools/s3/providers.py: the checksum rules of object stores, for mock.py.

Where a provider's rule has changed or is not stated, the model has the stricter one.
"""

import base64
import hashlib
import zlib

MD5, CRC, ALGORITHM = "content-md5", "x-amz-checksum-crc32", "x-amz-sdk-checksum-algorithm"
ONLY_MD5 = [set(), {MD5}]
# name: the header Server, the sets of checksum headers that a PUT may have, the refusal of others
PROVIDERS = {
    "aws-lock": ("AmazonS3", [{MD5}, {MD5, CRC}, {CRC, ALGORITHM}, {MD5, CRC, ALGORITHM}],
                 (400, "InvalidRequest")),
    "r2": ("cloudflare", ONLY_MD5, (400, "InvalidRequest")),
    "b2": ("nginx", ONLY_MD5, (400, "InvalidArgument")),
    "google": ("UploadServer", ONLY_MD5, (403, "SignatureDoesNotMatch")),
    "google-kms": ("UploadServer", ONLY_MD5, (403, "SignatureDoesNotMatch")),
    # These stand for no particular product.
    "needs-md5": ("MinIO", [{MD5}, {MD5, CRC, ALGORITHM}], (400, "MissingContentMD5")),
    "lookalike": ("AmazonS3", ONLY_MD5, (501, "NotImplemented")),
    "unchecked": ("other", ONLY_MD5, (400, "InvalidRequest")),
}


def judge(provider, method, headers, content):
    """Returns the headers of the response, and a refusal (status, code) or None."""
    server, allowed, refusal = PROVIDERS[provider]
    sent = {name for name in map(str.lower, headers) if name == MD5 or "checksum" in name}
    answer = {"Server": server}
    if method != "PUT":
        return answer, refusal if sent or content else None
    print("checksums:", *sorted(sent), flush=True)
    if sent not in allowed:
        return answer, refusal
    sums = {MD5: hashlib.md5(content).digest(), CRC: zlib.crc32(content).to_bytes(4, "big")}
    wrong = any(base64.b64decode(headers[name]) != sums[name] for name in sent & sums.keys())
    if wrong and provider != "unchecked":
        return answer, (400, "BadDigest")
    etag = sums[MD5][::-1] if provider == "google-kms" else sums[MD5]
    answer["ETag"] = f'"{etag.hex()}"'
    if CRC in sent:
        answer[CRC] = headers[CRC]
    return answer, None
