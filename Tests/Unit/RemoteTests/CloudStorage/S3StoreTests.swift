import MartletModel
import NIOHTTP1
import Testing

@testable import MartletRemote

@Suite(.timeLimit(.minutes(1))) struct S3StoreTests {
    private typealias Reply = MockServer.Reply

    private static let initiated = Reply(
        body:
            "<InitiateMultipartUploadResult><UploadId>u</UploadId></InitiateMultipartUploadResult>"
    )

    @Test func transientFailuresAreRetriedUpToALimit() async throws {
        let server = try await MockServer(
            .error(503, "SlowDown"),
            .error(500, ""),
            Reply(body: "x")
        )
        #expect(try await server.store().get("k") == "x")
        let down = try await MockServer(.error(503, "SlowDown"))
        #expect(await failure { try await down.store().put("k", "x") }?.isTransient == true)
        #expect(down.requests.count == RetryPolicy().maxAttempts)
    }

    @Test func aReplyThatMeansRetryIsNeitherSuccessNorAbsence() async throws {
        let replies: [Reply] = [
            .error(200, "InternalError"), .error(503, "NoSuchKey"), .error(400, "RequestTimeout"),
            .error(409, "OperationAborted"), Reply(status: 409), Reply(status: 429),
        ]
        let found = Reply(headers: ["last-modified": "Sun, 06 Nov 1994 08:49:37 GMT"])
        for reply in replies {
            let server = try await MockServer(
                reply,
                Reply(),
                reply,
                Reply(),
                reply,
                Reply(body: "x"),
                reply,
                Reply(body: "x"),
                reply,
                found
            )
            let store = try server.store()
            try await store.put("k", "x")
            try await store.delete("k")
            #expect(try await store.get("k") == "x")
            #expect(try await store.get("k", range: 0..<1) == "x")
            #expect(try await store.head("k") != nil)
            #expect(server.requests.count == 10)
        }
    }

    @Test func anObjectMayLookLikeAnError() async throws {
        var reply = Reply.error(200, "InternalError")
        reply.headers["etag"] = "1"
        let server = try await MockServer(reply)
        #expect(try await server.store().get("k").text == reply.body)
    }

    @Test(arguments: [
        "", "<?xml version=\"1.0\"?><ListBucketRes", "<ListBucketResult><Contents>",
        "<ListBucketResult><KeyCount>1</KeyCount></ListBucketResult>",
    ])
    func anIncompleteListingIsNotAnEmptyOne(body: String) async throws {
        let server = try await MockServer(Reply(body: body))
        let error = await failure {
            _ = try await server.store().list(prefix: "", after: nil, limit: 1)
        }
        #expect(error?.isTransient == true && server.requests.count == RetryPolicy().maxAttempts)
    }

    @Test func aDenialIsFinalAndShowsNoSecretOrEscapeSequence() async throws {
        let server = try await MockServer(.error(403, "AccessDenied", "t0ken hunter2&#10;\u{9b}2J"))
        let error = try #require(await failure { try await server.store().delete("k") })
        #expect(error.kind == .accessDenied && server.requests.count == 1)
        #expect(error.message.hasSuffix("HTTP 403 AccessDenied ([secret] [secret]   2J)"))
        #expect(error.fix?.contains("s3:DeleteObject") == true)
    }

    @Test(arguments: [
        ("Access Denied", "s3:GetObject on the bucket's objects, arn:aws:s3:::bucket/p/*"),
        ("cannot perform: s3:ListBucket on it", "s3:ListBucket on the bucket, arn:aws:s3:::bucket"),
        ("cannot perform: kms:Decrypt on it", "kms:Decrypt on the bucket's KMS key"),
        ("with an explicit deny in a policy", "change the policy that denies it"),
    ])
    func aDenialHasTheServersReasonAndNamesTheResource(reason: String, fix: String) async throws {
        let message: String = String(repeating: "a long ARN ", count: 40) + reason
        // The response to a HEAD request has no body.
        let server = try await MockServer(Reply(status: 403), .error(403, "AccessDenied", message))
        let error = await failure { _ = try await server.store().head("k") }
        #expect(error?.message.hasSuffix("\(reason))") == true)
        #expect(error?.fix?.hasSuffix(fix) == true)
    }

    @Test func deletionsAreBatchedAndWhatABatchLeavesIsDeletedSingly() async throws {
        let keys: [String] = (0...1_001).map { "k&\($0)" }
        func result(_ numbers: Range<Int>) -> Reply {
            let entries: [String] = numbers.map { "<Deleted><Key>p/k&amp;\($0)</Key></Deleted>" }
            return Reply(body: "<DeleteResult>\(entries.joined())</DeleteResult>")
        }
        let server = try await MockServer(result(0..<1_000), result(1_000..<1_001), Reply())
        try await server.store().delete(all: keys)
        #expect(
            server.requests.map(\.head.uri)
                == ["/bucket?delete=", "/bucket?delete=", "/bucket/p/k%261001"]
        )
        #expect(server.requests[1].body.contains("<Object><Key>p/k&amp;1000</Key></Object>"))
    }

    @Test func aServerWithoutBatchesGetsSingleDeletionsWhoseErrorsCount() async throws {
        let plain = try await MockServer(.error(501, "NotImplemented"), Reply())
        try await plain.store().delete(all: ["a", "b"])
        #expect(plain.requests.map(\.head.method) == [.POST, .DELETE, .DELETE])
        let partial = try await MockServer(
            Reply(
                body:
                    "<DeleteResult><Error><Key>p/a</Key><Code>AccessDenied</Code></Error></DeleteResult>"
            ),
            .error(403, "AccessDenied")
        )
        let error = await failure { try await partial.store().delete(all: ["a", "b"]) }
        #expect(error?.fix?.contains("s3:DeleteObject on the bucket's objects") == true)
    }

    @Test func redirectsAreNotFollowed() async throws {
        let other = try await MockServer(Reply())
        let headers = ["location": other.url, "x-amz-bucket-region": "eu-north-1"]
        let server = try await MockServer(Reply(status: 307, headers: headers))
        let error = await failure { _ = try await server.store().get("k") }
        #expect(error?.fix == "use --object-store-region eu-north-1" && other.requests.isEmpty)
    }

    @Test func theDeadlineCoversTheBody() async throws {
        let server = try await MockServer(Reply(body: "x", stalls: true))
        let policy = RetryPolicy(
            maxAttempts: 1,
            idleTimeout: .seconds(600),
            baseTimeout: .milliseconds(200)
        )
        let error = await failure {
            _ = try await server.store(policy: policy).get("k", range: 0..<2)
        }
        #expect(error?.isTransient == true && error?.message.hasSuffix("timed out") == true)
    }

    @Test func cancellationEndsAStalledRead() async throws {
        let server = try await MockServer(Reply(body: "x", stalls: true))
        let store = try server.store()
        let read = Task { try await store.download("k", range: 0..<2) { _ in } }
        for await _ in server.arrivals.stream { break }
        read.cancel()
        #expect(await failure { try await read.value }?.kind == .cancelled)
    }

    @Test func aWrongRangeIsNeverReturned() async throws {
        let replies: [(Reply, ObjectStoreError.Kind)] = [
            (Reply(body: "012"), .rejected), (Reply(body: "0123456789"), .tooLarge),
            (Reply(status: 206, headers: ["content-range": "bytes 0-2/9"], body: "012"), .rejected),
            (
                Reply(status: 206, headers: ["content-range": "bytes 2-3/4"], body: "23"),
                .invalidRange
            ),
            (.error(416, "InvalidRange"), .invalidRange), (.error(404, "NoSuchKey"), .notFound),
            (.error(404, "NoSuchBucket"), .misconfigured), (Reply(status: 404), .misconfigured),
        ]
        for (reply, kind) in replies {
            let server = try await MockServer(reply)
            #expect(
                await failure { _ = try await server.store().get("k", range: 2..<5) }?.kind == kind
            )
            #expect(server.requests.count == 1)
        }
    }

    @Test func anErrorInASuccessfulCompletionIsAnError() async throws {
        let server = try await MockServer(
            Self.initiated,
            Reply(body: "  \n"),
            Reply(body: "<?xml version=\"1.0\"?>\n  <Error><Code>InternalError</Code></Error>"),
            Reply(body: "\n <?xml version=\"1.0\"?><Error><Code>InvalidPart</Code></Error>")
        )
        let upload = try await server.store().beginUpload("k")
        let error = await failure { try await upload.complete() }
        #expect(error?.kind == .rejected && server.requests.count == 4)
    }

    @Test func aFailedPartAbortsTheUpload() async throws {
        let server = try await MockServer(Self.initiated, .error(400, "InvalidRequest"))
        let error = await failure {
            try await server.store().upload("k") { writer in
                try await writer.write(
                    ByteSlice([UInt8](repeating: 0, count: ObjectLimits.partBytes + 1))
                )
            }
        }
        #expect(error?.kind == .rejected)
        #expect(
            server.requests.contains {
                $0.head.method == .DELETE && $0.head.uri == "/bucket/p/k?uploadId=u"
            }
        )
    }

    @Test func aListingSkipsEmptyPagesAndFolderMarkers() async throws {
        func page(_ keys: [String], token: String) -> Reply {
            let time = "<LastModified>1970-01-01T00:00:01.500Z</LastModified>"
            let contents = keys.map { "<Contents><Key>\($0)</Key><Size>3</Size>\(time)</Contents>" }
            return Reply(
                body: "<ListBucketResult><EncodingType>url</EncodingType>\(contents.joined())"
                    + "<IsTruncated>true</IsTruncated>"
                    + "<NextContinuationToken>\(token)</NextContinuationToken></ListBucketResult>"
            )
        }
        let server = try await MockServer(
            page(["p/a/"], token: "1"),
            page(["p/a+b%2B%C3%A9"], token: "2"),
            page([], token: "3")
        )
        let store = try server.store()
        let first = try await store.list(prefix: "a", after: nil, limit: 1)
        let object = ObjectInfo(key: "a b+é", size: 3, modifiedMilliseconds: 1_500)
        #expect(first == ObjectPage(objects: [object], next: object.key))
        let error = await failure {
            _ = try await store.list(prefix: "a", after: first.next, limit: 1)
        }
        #expect(error?.message.contains("does not advance") == true)
        #expect(server.requests[2].head.uri.hasSuffix("start-after=p%2Fa%20b%2B%C3%A9"))
    }

    @Test(
        arguments: [
            ("3", "True", nil, "b"), ("3", "yes", nil, "b"), ("3", "False", nil, "end"),
            ("3", "true", "b", "error"), ("3", "true", "c", "error"), ("-1", "false", nil, "error"),
            ("9223372036854775807", "false", nil, "error"),
        ] as [(String, String, String?, String)]
    )
    func anOddListingContinuesOrFails(
        size: String,
        more: String,
        after: String?,
        next: String
    ) async throws {
        let fields = "<Size>\(size)</Size><LastModified>1970-01-01T00:00:01Z</LastModified>"
        let contents = ["a", "b"].map { "<Contents><Key>p/\($0)</Key>\(fields)</Contents>" }
            .joined()
        let body =
            "<ListBucketResult>\(contents)<IsTruncated>\(more)</IsTruncated></ListBucketResult>"
        let server = try await MockServer(Reply(body: body))
        let page = try? await server.store().list(prefix: "", after: after, limit: 2)
        let found: String = page.map { $0.next ?? "end" } ?? "error"
        #expect(found == next && server.requests.count == 1)
    }

    @Test func staleUploadsAreAbortedAcrossPages() async throws {
        func page(_ id: String, year: Int, more: Bool) -> Reply {
            Reply(
                body: "<ListMultipartUploadsResult><Upload><Key>p/k</Key><UploadId>\(id)</UploadId>"
                    + "<Initiated>\(year)-01-01T00:00:00Z</Initiated></Upload><IsTruncated>\(more)"
                    + "</IsTruncated><NextKeyMarker>p/k</NextKeyMarker><NextUploadIdMarker>\(id)"
                    + "</NextUploadIdMarker></ListMultipartUploadsResult>"
            )
        }
        let server = try await MockServer(
            page("new", year: 2999, more: true),
            page("old", year: 2000, more: false),
            Reply()
        )
        #expect(try await server.store().abortUploads(prefix: "", olderThan: .seconds(60)) == 1)
        #expect(
            server.requests.dropFirst().map(\.head.uri) == [
                "/bucket?key-marker=p%2Fk&prefix=p%2F&upload-id-marker=new&uploads=",
                "/bucket/p/k?uploadId=old",
            ]
        )
    }

    @Test func headReadsTheSizeAndTime() async throws {
        let found = Reply(headers: ["last-modified": "Sun, 06 Nov 1994 08:49:37 GMT"])
        let server = try await MockServer(found, Reply(status: 404))
        #expect(try await server.store().head("k")?.modifiedMilliseconds == 784_111_777_000)
        #expect(try await server.store().head("k") == nil)
    }

    @Test(arguments: [
        "", "<a>", "<a/><b/>", "<a>&x;</a>", "<!DOCTYPE a [<!ENTITY x \"y\">]><a>&x;</a>",
        "<!DOCTYPE a SYSTEM \"a.dtd\"><a/>",
        String(repeating: "<a>", count: 33) + String(repeating: "</a>", count: 33),
    ])
    func invalidXMLAndEntitiesAreRejected(text: String) {
        #expect(throws: XMLError.self) { try XMLTree(parsing: ByteSlice(text)) }
    }
}
