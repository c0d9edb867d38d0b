internal import MartletEtcdWire
public import MartletModel

/// A request that ends its stream with INVALID_ARGUMENT.
public struct InvalidRequest: Error, Equatable {
    public let reason: String
}

/// A decoded discovery request, within the limits.
public struct ClientRequest: Sendable {
    /// Nil for a type that is not served, which the protocol says to ignore.
    let type: ResourceType?
    let names: [String]
    let nonce: String

    /// Why the client rejects the response with ``nonce``; nil unless this is a NACK.
    let error: String?
    private let node: ClientNode?

    public init(decoding bytes: ByteSlice) throws(InvalidRequest) {
        guard !bytes.hasLongCombiningRun else {
            throw InvalidRequest(reason: "the message has too many combining marks in a row")
        }
        let request: DiscoveryRequest
        do {
            request = try DiscoveryRequest(decoding: bytes)
        } catch {
            throw InvalidRequest(reason: "the message is not a DiscoveryRequest: \(error)")
        }
        guard !request.typeURL.isEmpty else {
            throw InvalidRequest(reason: "a request on an aggregated stream needs a type_url")
        }
        guard request.resourceNames.count <= XDSLimits.resourceNamesMax,
            request.resourceNames.allSatisfy({ $0.utf8.count <= XDSLimits.resourceNameBytesMax })
        else {
            throw InvalidRequest(
                reason: "a request may name \(XDSLimits.resourceNamesMax) resources, in "
                    + "\(XDSLimits.resourceNameBytesMax) bytes each"
            )
        }
        type = ResourceType(url: request.typeURL)
        names = request.resourceNames
        nonce = request.responseNonce
        error = request.errorDetail.map { Self.shortened($0.message) }
        node = request.node
    }

    /// The ID that the client gives itself, for the log.
    public var nodeID: String { Self.shortened(node?.id ?? "") }

    /// The profile in a stream's first request.
    public func profile() throws(InvalidRequest) -> ClientProfile {
        guard let node else { throw InvalidRequest(reason: "the first request needs a node") }
        var settings: [ClientProfile.Key: String] = [:]
        for entry in node.metadata?.fields ?? [] where entry.key.hasPrefix("martlet.") {
            guard
                let key = ClientProfile.Key.allCases.first(where: { $0.metadataName == entry.key })
            else { throw InvalidRequest(reason: "unknown node metadata \(entry.key)") }
            settings[key] = entry.value?.stringValue ?? ""
        }
        do {
            return try ClientProfile(node.userAgentName == "envoy" ? .envoy : .grpc, settings)
        } catch {
            throw InvalidRequest(
                reason: "invalid node metadata \(error.key.metadataName): \(error.reason)"
            )
        }
    }

    private static func shortened(_ text: String) -> String {
        String(String.UnicodeScalarView(text.unicodeScalars.prefix(XDSLimits.loggedCharactersMax)))
    }
}
