import MartletEtcdWire
import MartletModel
import MartletServiceModel
import MartletServices

/// A discovery request, and the session that it starts.
extension FuzzTarget {
    /// An empty name or metadata entry takes two bytes, and up to 40 in an array that grows by doubling.
    static let xdsTargets: [FuzzTarget] = [
        FuzzTarget("xds-request", bytesPerByte: 64, samples: xdsSamples, xdsRequest)
    ]

    private struct Record: ServiceRecord {
        var policy = ServicePolicy()
        var endpoints = [ServiceInstance(address: "10.0.0.1", port: 80, labels: ["v": "1"])]
    }

    private static func xdsSamples() -> [ByteSlice] {
        let settings = [
            ("service", "web"), ("inbound", "[::]:1"), ("application", "127.0.0.1:2"),
            ("upstream", "web=127.0.0.1:3"),
        ]
        let fields = settings.map {
            MetadataEntry(key: "martlet.\($0)", value: MetadataValue(stringValue: $1))
        }
        let envoy = ClientNode(metadata: Metadata(fields: fields), userAgentName: "envoy")
        let endpoints = DiscoveryRequest(
            node: ClientNode(id: "a"),
            resourceNames: ["web", "web|v=1"],
            typeURL: ClusterLoadAssignment.typeURL,
            responseNonce: "1",
            errorDetail: ErrorDetail(message: "no")
        )
        return [DiscoveryRequest(node: envoy, typeURL: Listener.typeURL), endpoints].map(\.encoded)
    }

    private static func xdsRequest(_ input: ByteSlice, _ run: FuzzRun) {
        guard let request = run.decoding({ try? ClientRequest(decoding: input) }) else { return }
        let message = try? DiscoveryRequest(decoding: input)
        let again = message.flatMap { try? DiscoveryRequest(decoding: $0.encoded) }
        run.expect(message == again, "a request changed")
        guard let profile = try? request.profile() else { return }
        var session = DiscoverySession<Record>(
            profile,
            trustDomain: TrustDomain(tenant: "acme"),
            certificateMilliseconds: 1_000
        )
        session.setAccess { _ in true }
        session.setCatalog(["web": Record()], revision: 1)
        _ = session.receive(request)
        for response in session.takeResponses() {
            run.expect(
                (try? DiscoveryResponse(decoding: response.message)) != nil,
                "a response is invalid"
            )
        }
        run.expect(session.takeResponses().isEmpty, "a response was repeated")
    }
}
