import MartletController
import MartletModel
import MartletNodeRuntime

@testable import MartletEtcdFront

/// The peer notes by which nodes forward etcd calls, and the messages of their streams.
///
/// A report's list of at most 255 alarms fits into `FuzzTarget.freeBytes`.
extension FuzzTarget {
    static let forwardingTargets: [FuzzTarget] = [
        FuzzTarget("forwarding", samples: forwardingSamples, forwarding)
    ]

    private static func forwardingSamples() -> [ByteSlice] {
        let metadata = StoredCallMetadata(authorization: "token", certificateName: "ann")
        let open = ForwardedRequest.Open(
            path: "/etcdserverpb.KV/Put",
            timeoutNanoseconds: 5,
            metadata: metadata,
            caller: MartletEtcdFront.Caller(
                identity: Identity(user: "ann"),
                credential: .certificate,
                host: "::1"
            )
        )
        let request = ForwardedRequest(call: 1, content: .open(open)).encoded
        let response = ForwardedResponse(
            call: 1,
            content: .output(.body("ab", beginsMessage: true))
        )
        var stream = ReliableStream(at: .zero)
        stream.send(request)
        let report = KeyspaceReport(leader: NodeID(2), alarms: ["NOSPACE"], readFailure: "no")
        let bodies: [ForwardingMessage.Body] =
            stream.takeSegments(at: .zero).map { .link(.segment($0, token: 3), isFromOrigin: true) }
            + [.report(report)]
        return [request, response.encoded]
            + bodies.map { ForwardingMessage(group: GroupID(9), id: 7, body: $0).encoded }
    }

    /// The input is tried as a note, as a request and as a response.
    private static func forwarding(_ input: ByteSlice, _ run: FuzzRun) {
        checkMessage(input, run)
        guard let note = run.decoding({ try? ForwardingMessage(decoding: input) }) else { return }
        run.expect(
            (try? ForwardingMessage(decoding: note.encoded)) == note,
            "\(note) came back changed"
        )
        guard case .link(.segment(let segment, _), _) = note.body else { return }
        var stream = ReliableStream(at: .zero)
        guard let messages = try? stream.receive(segment, at: .zero) else { return }
        for message in messages { checkMessage(message, run) }
        let again = try? stream.receive(segment, at: .zero)
        run.expect(again == [], "a duplicate segment was delivered")
    }

    private static func checkMessage(_ bytes: ByteSlice, _ run: FuzzRun) {
        if let request = run.decoding({ try? ForwardedRequest(decoding: bytes) }) {
            let again = try? ForwardedRequest(decoding: request.encoded)
            run.expect(again == request, "\(request) came back changed")
        }
        if let response = run.decoding({ try? ForwardedResponse(decoding: bytes) }) {
            let again = try? ForwardedResponse(decoding: response.encoded)
            run.expect(again == response, "\(response) came back changed")
        }
    }
}
