internal import MartletEtcdWire
public import MartletNodeRuntime
internal import Synchronization

/// The counters of a node's xDS server.
public final class XDSMetrics: Sendable {
    private struct Values {
        var streams: UInt64 = 0
        var certificates: UInt64 = 0
        var errors: [GRPCStatusCode: UInt64] = [:]
        var responses: [ResourceType: UInt64] = [:]
        var rejections: [ResourceType: UInt64] = [:]
    }

    /// The statuses with which the server ends streams.
    private static let codes: [(code: GRPCStatusCode, name: String)] = [
        (.invalidArgument, "InvalidArgument"), (.permissionDenied, "PermissionDenied"),
        (.resourceExhausted, "ResourceExhausted"), (.unimplemented, "Unimplemented"),
        (.internalError, "Internal"), (.unavailable, "Unavailable"),
        (.unauthenticated, "Unauthenticated"),
    ]

    private let values = Mutex(Values())

    func noteOpened() { values.withLock { $0.streams += 1 } }

    func noteClosed() { values.withLock { $0.streams -= 1 } }

    func noteError(_ code: GRPCStatusCode) { values.withLock { $0.errors[code, default: 0] += 1 } }

    func noteResponse(_ type: ResourceType) {
        values.withLock { $0.responses[type, default: 0] += 1 }
    }

    func noteRejection(_ type: ResourceType) {
        values.withLock { $0.rejections[type, default: 0] += 1 }
    }

    func noteCertificate() { values.withLock { $0.certificates += 1 } }

    public func write(into page: inout Exposition) {
        let values = values.withLock { $0 }
        page.write(.xdsStreams, values.streams)
        page.write(.xdsStreamErrors) { samples in
            for (code, name) in Self.codes {
                samples.add(Exposition.labels([("code", name)]), values.errors[code] ?? 0)
            }
        }
        let byType = [(Metric.xdsResponses, values.responses), (.xdsNACKs, values.rejections)]
        for (metric, counts) in byType {
            page.write(metric) { samples in
                for type in ResourceType.allCases {
                    samples.add(Exposition.labels([("type", type.rawValue)]), counts[type] ?? 0)
                }
            }
        }
        page.write(.xdsCertificates, values.certificates)
    }
}
