public import MartletModel

/// The file from which Envoy or gRPC learns where the xDS servers are, and who it is.
public struct Bootstrap: Sendable {
    public struct Server: Sendable {
        public var host: String
        public var port: Int

        public init(host: String, port: Int) {
            self.host = host
            self.port = port
        }
    }

    private static let serverCluster = "martlet/xds"

    public let profile: ClientProfile
    public let nodeID: String
    public let servers: [Server]

    /// The CA that the servers' certificates are verified with; nil for plain text.
    public var authorityFile: String?
    public var clientFiles: (certificate: String, key: String)?

    /// The `authorization` header, which only Envoy can send.
    public var authorization: String?

    /// A file with a JWT, which only gRPC can read.
    public var tokenFile: String?

    /// Where gRPC reads its service certificate, which `martlet service certificate` writes.
    public var certificateDirectory: String?

    /// Envoy's admin interface.
    public var admin: Server?

    public init(_ profile: ClientProfile, nodeID: String, servers: [Server]) {
        self.profile = profile
        self.nodeID = nodeID
        self.servers = servers
    }

    public var document: JSONValue { profile.kind == .envoy ? envoy : grpc }

    private var node: JSONValue {
        let metadata = profile.settings.map { ($0.key.metadataName, $0.value) }
        return [
            "id": .string(nodeID),
            "cluster": .string(profile.service ?? "martlet"),
            "metadata": .texts(Dictionary(uniqueKeysWithValues: metadata)),
        ]
    }

    private var grpc: JSONValue {
        let tls: JSONValue? = authorityFile.map {
            [
                "ca_certificate_file": .string($0),
                "certificate_file": clientFiles.map { .string($0.certificate) },
                "private_key_file": clientFiles.map { .string($0.key) },
            ]
        }
        let channel: JSONValue = ["type": .string(tls == nil ? "insecure" : "tls"), "config": tls]
        let call = tokenFile.map { file -> JSONValue in
            let config = JSONValue.texts(["jwt_token_file": file])
            return [.fields(["type": "jwt_token_file", "config": config])]
        }
        let servers = servers.map { server -> JSONValue in
            let host = server.host.contains(":") ? "[\(server.host)]" : server.host
            return [
                "server_uri": .string("dns:///\(host):\(server.port)"),
                "channel_creds": .array([channel]),
                "call_creds": call,
                "server_features": .array(["xds_v3"]),
            ]
        }
        return [
            "node": node,
            "xds_servers": .array(servers),
            "server_listener_resource_name_template": .string(ResourceName.serverPrefix + "%s"),
            "certificate_providers": certificateDirectory.map(Self.providers),
        ]
    }

    private static func providers(in directory: String) -> JSONValue {
        let config = JSONValue.texts([
            "certificate_file": "\(directory)/\(ServiceCertificate.certificateFile)",
            "private_key_file": "\(directory)/\(ServiceCertificate.keyFile)",
            "ca_certificate_file": "\(directory)/\(ServiceCertificate.trustBundleFile)",
            "refresh_interval": "1s",
        ])
        let provider = JSONValue.fields(["plugin_name": "file_watcher", "config": config])
        return .fields([ResourceName.certificateProvider: provider])
    }

    private var envoy: JSONValue {
        let service: JSONValue = [
            "envoy_grpc": .texts([
                "cluster_name": Self.serverCluster, "authority": servers.first?.host ?? "",
            ]),
            "initial_metadata": authorization.map {
                .array([.texts(["key": "authorization", "value": $0])])
            },
        ]
        let ads = JSONValue.fields([
            "api_type": "GRPC", "transport_api_version": "V3", "grpc_services": [service],
            "set_node_on_first_message_only": true,
        ])
        let source = JSONValue.fields(["ads": .fields([:]), "resource_api_version": "V3"])
        return [
            "node": node,
            "admin": admin.map { .fields(["address": Self.address($0)]) },
            "dynamic_resources": .fields([
                "ads_config": ads, "cds_config": source, "lds_config": source,
            ]),
            "static_resources": .fields(["clusters": [envoyCluster]]),
        ]
    }

    private var envoyCluster: JSONValue {
        let endpoints = servers.map {
            JSONValue.fields(["endpoint": .fields(["address": Self.address($0)])])
        }
        // Pings find a server that has gone without closing the connection.
        let keepalive = JSONValue.texts(["interval": "10s", "timeout": "10s"])
        let http2 = JSONValue.fields(["connection_keepalive": keepalive])
        let options = "envoy.extensions.upstreams.http.v3.HttpProtocolOptions"
        let isStatic = servers.allSatisfy { SocketEndpoint.isIPAddress($0.host) }
        return [
            "name": .string(Self.serverCluster),
            "type": .string(isStatic ? "STATIC" : "STRICT_DNS"),
            "dns_lookup_family": .string("V4_PREFERRED"),
            "connect_timeout": .string("2s"),
            "load_assignment": .fields([
                "cluster_name": .string(Self.serverCluster),
                "endpoints": [.fields(["lb_endpoints": .array(endpoints)])],
            ]),
            "typed_extension_protocol_options": .fields([
                options: .fields([
                    "@type": .string("type.googleapis.com/" + options),
                    "explicit_http_config": .fields(["http2_protocol_options": http2]),
                ])
            ]),
            "transport_socket": authorityFile.map(envoyTLS),
        ]
    }

    private func envoyTLS(trusting authority: String) -> JSONValue {
        let names = Set(servers.map(\.host)).sorted().map { host in
            JSONValue.fields([
                "san_type": .string(SocketEndpoint.isIPAddress(host) ? "IP_ADDRESS" : "DNS"),
                "matcher": .texts(["exact": host]),
            ])
        }
        let certificate = clientFiles.map {
            JSONValue.fields([
                "certificate_chain": .texts(["filename": $0.certificate]),
                "private_key": .texts(["filename": $0.key]),
            ])
        }
        let common: JSONValue = [
            "alpn_protocols": .array(["h2"]),
            "tls_params": .texts(["tls_maximum_protocol_version": "TLSv1_3"]),
            "tls_certificates": certificate.map { .array([$0]) },
            "validation_context": .fields([
                "trusted_ca": .texts(["filename": authority]),
                "match_typed_subject_alt_names": .array(names),
            ]),
        ]
        let type =
            "type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext"
        return .fields([
            "name": "envoy.transport_sockets.tls",
            "typed_config": .fields(["@type": .string(type), "common_tls_context": common]),
        ])
    }

    private static func address(_ server: Server) -> JSONValue {
        let port = JSONValue.integer(server.port)
        return .fields([
            "socket_address": .fields(["address": .string(server.host), "port_value": port])
        ])
    }
}
